import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, mock, test } from "node:test";
import { ManualClock } from "../../../../lib/kube/testing/manual-clock.ts";
import { until } from "../../../../lib/kube/testing/until.ts";
import { withShortPath } from "../../../host/index.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { Guests } from "../guests.ts";
import { testMachine } from "../testing/machines.ts";

const UNIT = "quorate-guest-lab.web1.service";
const FOLDER = "/run/quorate/guests/lab.web1";
const web1 = testMachine();

/** A fake QEMU that supports pausing, behind a real socket. */
class FakeQemu {
  status = "running";
  readonly heard: string[] = [];
  /** How many times it closes the connection instead of resuming. */
  deaf = 0;
  /** Answers to `cont` wait for it. */
  slow: Promise<void> = Promise.resolve();
  /** Answers to `stop` wait for it. */
  busy: Promise<void> = Promise.resolve();
  readonly #server: Server;

  constructor(folder: string) {
    this.#server = createServer((socket) => {
      socket.on("error", () => {});
      socket.write('{"QMP": {"version": {}, "capabilities": []}}\r\n');
      socket.setEncoding("utf8").on("data", (text: string) => {
        for (const line of text.split("\n").filter(Boolean)) void this.#answer(JSON.parse(line), socket);
      });
    });
    // The path of a socket may have 107 bytes only.
    const cwd = process.cwd();
    process.chdir(folder);
    this.#server.listen("qmp.sock");
    process.chdir(cwd);
  }

  async #answer({ execute, id }: { execute: string; id: number }, socket: Socket): Promise<void> {
    if (execute === "stop" || execute === "cont") this.heard.push(execute);
    if (execute === "stop") {
      await this.busy;
      this.status = "paused";
    }
    if (execute === "cont") {
      if (this.deaf > 0) {
        this.deaf -= 1;
        socket.destroy();
        return;
      }
      await this.slow;
      this.status = "running";
    }
    const answer = execute === "query-status" ? { status: this.status } : {};
    socket.write(`${JSON.stringify({ return: answer, id })}\r\n`);
  }

  close(): void {
    this.#server.close();
  }
}

let host: FakeHost;
let qemu: FakeQemu;
let guests: Guests;
let clock: ManualClock;
const isMarked = () => existsSync(host.path("/run/quorate/paused/lab.web1"));

beforeEach(() => {
  host = new FakeHost()
    .on(["systemctl", "show"], `Id=${UNIT}\nLoadState=loaded\nActiveState=active\nMainPID=42\n`)
    .on(["systemctl", "list-units"], `${UNIT} loaded active running\n`);
  mkdirSync(join(host.path("/"), FOLDER), { recursive: true });
  qemu = new FakeQemu(host.path(FOLDER));
  clock = new ManualClock();
  guests = new Guests({ host, storage: () => undefined, clock });
});

afterEach(() => {
  mock.timers.reset();
  qemu.close();
  host[Symbol.dispose]();
});

describe("a machine that was paused for a snapshot", () => {
  beforeEach(() => {
    // The short waits between tries pass by themselves. The limit of a hold does not.
    const sleep = clock.sleep.bind(clock);
    clock.sleep = async (ms, signal) => (signal === undefined ? undefined : sleep(ms, signal));
  });

  test("resumes when it receives the command only on a retry", async () => {
    const release = await guests.quiesce(web1, "Pause");
    assert.equal(qemu.status, "paused");
    qemu.deaf = 2;
    await release();
    assert.equal(qemu.status, "running");
    assert.equal(isMarked(), false);
  });

  test("has the same timeout for resuming as for pausing", async () => {
    const release = await guests.quiesce(web1, "Pause");
    const answer = Promise.withResolvers<void>();
    qemu.slow = answer.promise;
    mock.timers.enable({ apis: ["setTimeout"] });
    const done = release();
    while (qemu.heard.at(-1) !== "cont") await new Promise((resolve) => setImmediate(resolve));
    mock.timers.tick(14_000);
    answer.resolve();
    await done;
    assert.deepEqual(qemu.heard, ["stop", "cont"]);
  });

  test("and receives no command is reported, and resumes at the next scan for paused guests", async () => {
    const release = await guests.quiesce(web1, "Pause");
    assert.deepEqual(await guests.resumeForgotten(), [], "a snapshot holds it");
    assert.equal(qemu.status, "paused");
    qemu.deaf = 4;
    await assert.rejects(release(), { reason: "NotResumed", class: "transient", message: /"web1" was paused/ });
    assert.deepEqual(await guests.resumeForgotten(), [], "still deaf");
    assert.equal(isMarked(), true);
    assert.deepEqual(await guests.resumeForgotten(), ["lab.web1"]);
    assert.equal(qemu.status, "running");
    assert.deepEqual(await guests.resumeForgotten(), []);
  });

  test("and forgotten, is paused by the next snapshot as if it ran, and resumes after it", async () => {
    const release = await guests.quiesce(web1, "Pause");
    qemu.deaf = 3;
    await assert.rejects(release());
    const again = await guests.quiesce(web1, "Pause");
    assert.deepEqual(await guests.resumeForgotten(), []);
    assert.equal(qemu.status, "paused");
    await again();
    assert.equal(qemu.status, "running");
  });

  test("is paused for one snapshot at a time", async () => {
    const release = await guests.quiesce(web1, "Pause");
    const second = guests.quiesce(web1, "Pause");
    await guests.states([web1]);
    await release();
    const releaseAgain = await second;
    assert.deepEqual(qemu.heard, ["stop", "cont", "stop"]);
    await releaseAgain();
  });

  test("by a user stays paused", async () => {
    qemu.status = "paused";
    await (await guests.quiesce(web1, "Pause"))();
    assert.deepEqual(await guests.resumeForgotten(), []);
    assert.equal(qemu.status, "paused");
    assert.deepEqual(qemu.heard, []);
  });
});

describe("snapshots that take longer than a second", () => {
  const taking = async (ms: number, level: "Freeze" | "Pause") => {
    const release = await guests.quiesce(web1, level);
    await clock.advance(ms);
    return release();
  };

  test("resume the guest, and their late release does not end the next hold", async () => {
    const first = await guests.quiesce(web1, "Pause");
    await clock.advance(1_000);
    await until("it goes on", () => qemu.status === "running");
    const second = await guests.quiesce(web1, "Pause");
    await assert.rejects(first(), { reason: "SnapshotsTooSlow" });
    assert.equal(qemu.status, "paused");
    await second();
  });

  test("get more time until they succeed, and lose it when the pool is fast again", async () => {
    await assert.rejects(taking(5_000, "Pause"), { message: /after 1000 ms.*for 4000 ms/ });
    await assert.rejects(taking(5_000, "Pause"), { message: /after 4000 ms.*for 10000 ms/ });
    assert.deepEqual(await taking(5_000, "Pause"), { consistency: "Crash", note: "the guest was paused for 5000 ms" });
    for (let i = 0; i < 22; i++) await taking(10, "Pause");
    await assert.rejects(taking(5_000, "Pause"), { message: /after 1000 ms/ });
  });

  test("need no pause if they are atomic", async () => {
    assert.deepEqual(await taking(5_000, "Freeze"), { consistency: "Crash", note: "the guest kept running" });
    assert.deepEqual(qemu.heard, []);
  });
});

test("a machine that cannot be held gets only an atomic snapshot", async () => {
  qemu.status = "debug";
  await assert.rejects(guests.quiesce(web1, "Pause"), { reason: "Locked" });
  assert.match((await (await guests.quiesce(web1, "Freeze"))()).note, /not held: .*debug/);
});

test("snapshots are inconsistent if the machine wakes up between them", async () => {
  qemu.status = "suspended";
  const release = await guests.quiesce(web1, "Pause");
  qemu.status = "running";
  await assert.rejects(release(), { reason: "Locked" });
});

describe("a guest agent", () => {
  const guest = testMachine({ spec: { agent: "Enabled" } });
  const held = async (level: "Freeze" | "Pause") => (await (await guests.quiesce(guest, level))()).note;
  let answers: Record<string, string>;
  let server: Server;

  beforeEach(async () => {
    answers = { status: '{"return": "thawed"}\n', freeze: '{"return": 1}\n', thaw: '{"return": 1}\n' };
    server = createServer((socket) => {
      socket.on("error", () => {});
      socket.setEncoding("latin1").on("data", (text: string) => {
        for (const [, id, verb = ""] of text.matchAll(/"id":(\d+)|fsfreeze-(\w+)/g)) {
          if (id === undefined) qemu.heard.push(verb);
          // The greeting comes after the remains of an earlier connection.
          socket.write(answers[verb] ?? `{"return": 1}\n{"ret\xff{"return": ${id}}\n`, "latin1");
        }
      });
    });
    await withShortPath(host.path(FOLDER), "agent.sock", async (path) => server.listen(path));
  });
  afterEach(() => server.close());

  test("freezes instead of a pause, or around it where snapshots are not atomic", async () => {
    await held("Freeze");
    assert.deepEqual(qemu.heard.splice(0), ["status", "freeze", "thaw"]);
    await held("Pause");
    assert.deepEqual(qemu.heard, ["status", "freeze", "stop", "cont", "thaw"]);
  });

  for (const [verb, heard] of [
    ["status", ["status", "stop", "cont"]],
    ["freeze", ["status", "freeze", "thaw", "stop", "cont"]],
  ] as const)
    test(`that does not answer to ${verb} times out after a second`, async () => {
      answers[verb] = "";
      const said = held("Pause");
      await until("it is asked", () => qemu.heard.includes(verb));
      await clock.advance(1_000);
      assert.match(await said, /paused .* not frozen: .* did not answer/);
      assert.deepEqual(qemu.heard, heard);
      await clock.advance(15_000);
    });

  test("is not asked with freeze: Disabled, and snapshots that are not atomic still get their pause", async () => {
    const unfrozen = testMachine({ spec: { agent: "Enabled", freeze: "Disabled" } });
    for (const level of ["Freeze", "Pause"] as const) await (await guests.quiesce(unfrozen, level))();
    assert.deepEqual(qemu.heard, ["stop", "cont"]);
  });

  test("is not asked for an unfrozen pause", async () => {
    await (await guests.quiesce(guest, "Pause", "Unfrozen"))();
    assert.deepEqual(qemu.heard, ["stop", "cont"]);
  });

  test("may still block writes after a freeze that timed out", async () => {
    answers.freeze = "";
    const holding = guests.quiesce(guest, "Freeze");
    await until("it is asked", () => qemu.heard.includes("freeze"));
    await clock.advance(1_000);
    assert.equal((await (await holding)()).isFreezeUnfinished, true);
    await until("the thaw", () => qemu.heard.includes("thaw"));
    await clock.advance(15_000);
  });

  test("thaws after a second of a slow atomic snapshot, which never gets more time", async () => {
    for (let i = 0; i < 2; i++) {
      const release = await guests.quiesce(guest, "Freeze");
      await clock.advance(1_000);
      assert.match((await release()).note, /frozen for 1000 ms; .* power cut/);
    }
  });

  for (const patience of [{ freezeTimeoutSeconds: 5 }, { operatingSystem: "Windows" }])
    test(`that is slow gets more time with ${Object.keys(patience)}`, async () => {
      answers.freeze = "";
      let channel: Socket | undefined;
      server.on("connection", (socket) => {
        channel = socket;
      });
      const holding = guests.quiesce(testMachine({ spec: { agent: "Enabled", ...patience } }), "Freeze");
      await until("it is asked", () => qemu.heard.includes("freeze"));
      await clock.advance(4_000);
      channel?.write('{"return": 1}\n');
      const release = await holding;
      await clock.advance(900);
      assert.deepEqual(await release(), { consistency: "Frozen", note: "the guest was frozen for 4900 ms" });
    });

  test("gets a thaw request after a second, even if the monitor does not answer", async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    qemu.busy = promise;
    const said = held("Pause");
    await until("the pause is asked for", () => qemu.heard.includes("stop"));
    await clock.advance(1_000);
    await until("the thaw", () => qemu.heard.includes("thaw"));
    resolve();
    await said;
  });

  test("gets thaw requests until it confirms, also from the next agent", async () => {
    answers.thaw = "null\n";
    assert.match(await held("Freeze"), /thaw is repeated/);
    const next = new Guests({ host, storage: () => undefined, clock });
    assert.deepEqual(await next.resumeForgotten(), []);
    answers.thaw = '{"return": 1}\n';
    assert.deepEqual(await next.resumeForgotten(), ["lab.web1"]);
    assert.deepEqual(await next.resumeForgotten(), []);
  });

  test("that another program froze is not thawed", async () => {
    answers.status = '{"return": "frozen"}\n';
    await held("Freeze");
    await guests.resumeForgotten();
    assert.deepEqual(qemu.heard, ["status"]);
  });

  test("fills neither the memory nor the log", async () => {
    answers.status = "x".repeat(1 << 20);
    assert.match(await held("Freeze"), /sends too much/);
    answers.status = `${JSON.stringify({ error: { desc: "\n\x1b[2J".repeat(500) } })}\n`;
    assert.match(await held("Freeze"), /^[ -~]{100,200}$/);
  });
});
