import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TaskRunner } from "./task-runner.ts";
import { ManualClock } from "./testing/manual-clock.ts";

const fail = () => Promise.reject(new Error("it fails"));

describe("a task runner", () => {
  it("runs a task once for each fingerprint, and never twice at a time", async () => {
    const tasks = new TaskRunner({ name: "test", clock: new ManualClock() });
    const { done } = tasks.start("a", "1", async () => {});
    assert.deepEqual([tasks.running, tasks.isDue("a", "2"), tasks.isDue("b", "1")], [1, false, true]);
    assert.throws(() => tasks.start("a", "2", async () => {}), /already running/);
    await done;
    assert.deepEqual([tasks.running, tasks.isDue("a", "1"), tasks.isDue("a", "2")], [0, false, true]);
  });

  it("backs off after failures, until the fingerprint changes", async () => {
    const clock = new ManualClock();
    const tasks = new TaskRunner({ name: "test", clock });
    for (const seconds of [1, 2, 4, 8, 16, 32, 60, 60]) {
      await tasks.start("a", "1", fail).done;
      await clock.advance(seconds * 1000 - 1);
      assert.deepEqual([tasks.isDue("a", "1"), tasks.isDue("a", "2")], [false, true]);
      await clock.advance(1);
      assert.equal(tasks.isDue("a", "1"), true);
    }
    await tasks.start("a", "2", fail).done;
    assert.equal(tasks.get("a")?.failures, 1);
  });

  it("keeps a cancelled key busy until its work has ended, and then forgets it", async () => {
    const freeAtEnd: boolean[] = [];
    const onEnd = (key: string) => void freeAtEnd.push(tasks.isDue(key, "1"));
    const tasks: TaskRunner = new TaskRunner({ name: "test", clock: new ManualClock(), onEnd });
    const work = Promise.withResolvers<void>();
    const { abort } = tasks.start("a", "1", () => work.promise);
    const cancelled = tasks.cancelAll((key) => key === "a");
    assert.deepEqual([abort.signal.aborted, tasks.isRunning("a")], [true, true]);
    work.reject(new Error("aborted"));
    await cancelled;
    assert.deepEqual([tasks.keys(), freeAtEnd], [[], [true]]);
  });

  it("frees the key when the work throws synchronously", async () => {
    const tasks = new TaskRunner({ name: "test", clock: new ManualClock() });
    tasks.start("a", "1", () => assert.fail("at once"));
    await tasks.idle();
    assert.match(tasks.get("a")?.error?.message ?? "", /at once/);
  });
});
