import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { processLog } from "../../../lib/log.ts";
import { World } from "../testing/world.ts";
import { resetMachine, resetWhenOverdue } from "./index.ts";

/** @returns a function that runs the keeper for some seconds, and returns the age of the last pet at each reset */
function watch(world: World) {
  const log = processLog("keeper");
  log.level = "silent";
  const resets: number[] = [];
  let alarm = { atMs: 0, ring: () => {} };
  void resetWhenOverdue({
    keeper: world.keeper,
    sleep: (ms) =>
      new Promise((ring) => {
        alarm = { atMs: world.nowMs + ms, ring };
      }),
    reset: () => {
      resets.push(world.nowMs - (world.device.pings.at(-1)?.atMs ?? 0));
      throw new Error("EROFS");
    },
    log,
  });
  return async (seconds: number) => {
    await turn();
    for (const endMs = world.nowMs + seconds * 1000; world.nowMs < endMs;) {
      await world.keeper.tick();
      const nextMs = world.nowMs + 500;
      while (alarm.atMs <= nextMs) {
        world.nowMs = Math.max(world.nowMs, alarm.atMs);
        alarm.ring();
        await turn();
      }
      world.nowMs = nextMs;
    }
    return resets;
  };
}

const WITHOUT_QUORUM = { quorate: false, ringId: "1.2", takesMs: 0 };

test("the keeper resets the host shortly after the timeout, and retries after a failure", async () => {
  const world = await new World().armed();
  const run = watch(world);
  assert.deepEqual(await run(30), []);
  world.corosync = WITHOUT_QUORUM;
  assert.deepEqual(await run(13), [10_450, 12_450]);
});

test("an expire request also leads to a self-reset", async () => {
  const world = await new World().armed();
  await world.ask("expire");
  assert.deepEqual(await watch(world)(11), [10_450]);
});

test("a host is not reset before it is armed, after a disarm, or after a pet just in time", async () => {
  const world = new World();
  const run = watch(world);
  const quorate = world.corosync;
  await run(15);
  await world.armed();
  world.corosync = WITHOUT_QUORUM;
  await run(9);
  world.corosync = quorate;
  await run(15);
  await world.ask("disarm");
  world.corosync = WITHOUT_QUORUM;
  assert.deepEqual(await run(30), []);
});

test("a container never resets the machine whose kernel it shares", (t) => {
  const procOf = (namespace: string) => {
    const proc = mkdtempSync(join(tmpdir(), "quorate-proc-"));
    t.after(() => rmSync(proc, { recursive: true }));
    mkdirSync(join(proc, "self/ns"), { recursive: true });
    symlinkSync(namespace, join(proc, "self/ns/pid"));
    return proc;
  };
  const [container, machine] = [procOf("pid:[4026532301]"), procOf("pid:[4026531836]")];
  assert.throws(() => resetMachine(container), /is a container/);
  assert.equal(existsSync(join(container, "sysrq-trigger")), false);
  resetMachine(machine);
  assert.equal(readFileSync(join(machine, "sysrq-trigger"), "utf8"), "b");
});
