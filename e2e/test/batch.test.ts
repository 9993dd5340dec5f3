import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { until } from "../../lib/kube/testing/until.ts";
import { whyNoLab } from "../lab/index.ts";
import { identifyProcess, processLives } from "../tools/index.ts";

const source = (path) => JSON.stringify(import.meta.resolve(path));

/** A runner of one test file with this text, and with a cache of its own. */
function runner(t, testFile, stallMs = 3_600_000) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-batch-"));
  const file = join(folder, "fixture.test.mjs");
  writeFileSync(file, testFile);
  const script = `
    import { runBatch } from ${source("./batch.ts")};
    import { stopOnSignal } from ${source("./interrupt.ts")};
    stopOnSignal(async () => console.log("finished"));
    const { rows } = await runBatch({ name: "fixture", files: [${JSON.stringify(file)}], concurrency: 1, stallMs: ${stallMs}, isQuiet: true });
    console.log(JSON.stringify(rows.map(({ name, outcome, reason }) => [name, outcome, reason ?? ""])));`;
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
    env: { ...env, QUORATE_CACHE: folder },
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => {
    child.kill();
    rmSync(folder, { recursive: true });
  });
  return { folder, child, output: text(child.stdout), exit: once(child, "exit") };
}

/** A test file that ignores signals, and starts a daemon and a process without an environment. */
const stubborn = (more = "") => `
  import { execFileSync, spawn } from "node:child_process";
  import { writeFileSync } from "node:fs";
  import { identifyProcess } from ${source("../tools/index.ts")};
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => {});
  const daemon = Number(execFileSync("sh", ["-c", "setsid sleep 600 >/dev/null 2>&1 & echo $!"]));
  const bare = spawn("/bin/sleep", ["600"], { env: {}, detached: true, stdio: "ignore" }).pid;
  ${more}
  writeFileSync(import.meta.dirname + "/started", JSON.stringify([process.pid, daemon, bare].map(identifyProcess)));`;

const started = (folder) => until("the test starts", () => JSON.parse(readFileSync(join(folder, "started"), "utf8")));

function bystander(t) {
  const child = spawn("sleep", ["600"], { stdio: "ignore" });
  t.after(() => child.kill());
  return identifyProcess(child.pid);
}

for (const [signal, status] of [
  ["SIGTERM", 143],
  ["SIGINT", 130],
]) {
  test(`${signal} stops all processes of the tests and no others, and the batch has no result`, async (t) => {
    const other = bystander(t);
    const { folder, child, output, exit } = runner(t, stubborn());
    const processes = await started(folder);
    assert.deepEqual(processes.map(processLives), [true, true, true]);
    child.kill(signal);
    assert.deepEqual(await exit, [status, null]);
    assert.deepEqual([...processes, other].map(processLives), [false, false, false, true]);
    assert.equal(await output, `finished\ninterrupted by ${signal}\n`);
  });
}

test("an interrupt removes the labs of the tests and no others", { skip: whyNoLab() ?? false }, async (t) => {
  const claim = `(await import(${source("../lab/state.ts")})).claimLab({ name: "own", hosts: 1, holder: identifyProcess(daemon) });`;
  const { folder, child, exit } = runner(t, stubborn(claim));
  await started(folder);
  mkdirSync(join(folder, "labs/other"));
  writeFileSync(join(folder, "labs/other/lab.json"), JSON.stringify({ name: "other", hosts: 1, holder: bystander(t) }));
  const labs = () => ["own", "other"].filter((name) => existsSync(join(folder, "labs", name)));
  assert.deepEqual(labs(), ["own", "other"]);
  child.kill();
  await exit;
  assert.deepEqual(labs(), ["other"]);
});

test("a skipped suite is counted, with its reason", async (t) => {
  const { output } = runner(
    t,
    `import { describe, it } from "node:test";
    describe("runs", { skip: false }, () => it("one", () => {}));
    describe("a lab", { skip: "needs root" }, () => it("two", () => {}));`,
  );
  assert.deepEqual(JSON.parse((await output).trim().split("\n").at(-1)), [
    ["one", "passed", ""],
    ["a lab", "skipped", "needs root"],
  ]);
});

for (const [how, file] of Object.entries({
  "does not exit": "setInterval(() => {}, 1000);",
  "leaves a process with its output": `import { execSync } from "node:child_process";
    execSync("setsid sleep 600 &", { stdio: "inherit" });`,
}))
  test(`a batch fails, instead of waiting forever, if a file ${how}`, async (t) => {
    const rows = JSON.parse((await runner(t, file, 2000).output).trim().split("\n").at(-1));
    assert.deepEqual(rows.at(-1), ["fixture", "failed", "no test ended for 2 s, so the running files were killed"]);
  });
