import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { stateFile } from "./state-file.ts";
import { keeperUnit, SOCKET_PATH, STATE_PATH, UNIT_NAME } from "./unit.ts";

test("arguments that are special to systemd are quoted", () => {
  const unit = keeperUnit(["/a b/node", "50%", "$HOME", 'say "x"\\'], 10);
  assert.match(unit, /^ExecStart="\/a b\/node" "50%%" "\$\$HOME" "say \\"x\\"\\\\" --reset-host$/m);
});

test("the unit has no setting that fails the start where a higher priority is denied", () => {
  // Each of these makes the start fail where it is refused.
  assert.doesNotMatch(
    keeperUnit(["/bin/true"], 10),
    /^(CPUScheduling|IOScheduling|CPUAffinity|AmbientCapabilities|Slice)/m,
  );
});

test("the limit for a hung keeper excludes its start, and grows with the watchdog's timeout", () => {
  const limits = (seconds: number) => keeperUnit(["/bin/true"], seconds).match(/^(Type|WatchdogSec)=.*/gm);
  assert.deepEqual(limits(5), ["Type=notify", "WatchdogSec=2500ms"]);
  assert.deepEqual(limits(120), ["Type=notify", "WatchdogSec=30000ms"]);
});

test("a failed keeper is restarted after a pause, unless its watchdog may be armed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-unit-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [, quoted = ""] = /^ExecStopPost=-\/bin\/sh -c (.*)$/m.exec(keeperUnit(["/bin/true"], 10)) ?? [];
  const script = String(JSON.parse(quoted)).replaceAll("$$", "$").replace(SOCKET_PATH, "./socket");
  const pauses = (result: string) =>
    spawnSync("sh", ["-c", `sleep() { echo paused; }; ${script.replace(STATE_PATH, "./state")}`], {
      cwd: folder,
      env: { PATH: process.env.PATH, SERVICE_RESULT: result },
    }).stdout.length > 0;
  const save = (armed: boolean) =>
    stateFile(join(folder, "state")).save({ armed, expiring: false, since: "", bootId: "" });
  assert.equal(pauses("success"), false, "an orderly restart");
  assert.equal(pauses("exit-code"), true, "never armed");
  await save(true);
  assert.equal(pauses("timeout"), true, "armed in an earlier boot");
  writeFileSync(join(folder, "socket.proof"), "{}");
  assert.equal(pauses("signal"), false, "armed");
  await save(false);
  assert.equal(pauses("watchdog"), true, "disarmed");
  rmSync(join(folder, "state"));
  assert.equal(pauses("signal"), false, "unknown");
});

const hasVerify = spawnSync("systemd-analyze", ["--version"]).status === 0;

test("systemd accepts the unit", { skip: hasVerify ? false : "needs systemd-analyze" }, () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-unit-"));
  try {
    const path = join(folder, UNIT_NAME);
    writeFileSync(path, keeperUnit(["/bin/true", "keeper"], 10));
    const { stdout, stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", path], { encoding: "utf8" });
    const said = `${stdout}${stderr}`.split("\n").filter((line) => line.includes(UNIT_NAME));
    assert.deepEqual(said, []);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
