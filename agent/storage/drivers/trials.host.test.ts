import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { pino } from "pino";
import type { Cluster, ClusterStorage } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { type Host, takeHostLock } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import { StorageTrials, tryStorage } from "./index.ts";
import { btrfsMissing, startBtrfsHost } from "./testing/index.ts";
import { endingAt } from "./testing/trial-conformance.ts";

const STORAGE: ClusterStorage = { name: "fast", type: "Btrfs", path: "/run/here", shared: false };

describe("the agent's trials", { skip: btrfsMissing() }, () => {
  let machine: Awaited<ReturnType<typeof startBtrfsHost>>;
  let [nowMs, attempts, kernel, fault, storages] = [0, 0, "", "", [STORAGE]];
  const sh = async (line: string) => (await machine.host.run("sh", ["-ec", line], { timeoutMs: 60_000 })).stdout.trim();
  before(async () => {
    machine = await startBtrfsHost("here");
    await sh("mount -t tmpfs tmpfs /var/lib");
  });
  after(() => machine?.[Symbol.asyncDispose]());
  beforeEach(async () => {
    [attempts, kernel, fault, storages] = [0, "6.1", "", [STORAGE]];
    await sh("rm -rf /var/lib/quorate");
  });

  /** Counts the attempts. With a `fault`, snapshots fail with that text. */
  const host = (): Host => ({
    ...machine.host,
    readFile: async (path) => (path.endsWith("/osrelease") ? Buffer.from(kernel) : machine.host.readFile(path)),
    run: (command, args, options) => {
      if (args[1] === "create") attempts++;
      const fails = fault !== "" && args[1] === "snapshot";
      return fails ? Promise.reject(new Error(fault)) : machine.host.run(command, args, options);
    },
  });
  /** Each call of the result is one round of the agent, and returns the problem that it reports. */
  const agent = (version = "1") => {
    const trials = new StorageTrials({
      host: host(),
      node: "n1",
      clock: Object.assign(Object.create(systemClock), { elapsedMs: () => nowMs }),
      log: pino({ level: "silent" }),
      release: { version },
      cluster: () => ({ spec: { storages } }) as Cluster,
    });
    return async (laterMs = 0) => {
      nowMs += laterMs;
      await trials.reconcile(new AbortController().signal);
      return trials.problems.get("fast");
    };
  };

  it("runs once for each kernel and agent, and retries a failure until it is repaired", async () => {
    assert.deepEqual([await agent()(), await agent()(), attempts], [undefined, undefined, 1]);
    fault = "the ioctl failed";
    const problem = /^cannot snapshot a scratch volume: .*the ioctl failed/;
    kernel = "6.12";
    const round = agent();
    assert.match((await round()) ?? "", problem);
    assert.equal(await sh("ls -A /run/here"), "");
    assert.match((await round(1000)) ?? "", problem);
    assert.equal(attempts, 2);
    fault = "";
    assert.deepEqual([await round(15_000), attempts], [undefined, 3]);
    fault = "the ioctl failed";
    assert.match((await agent("2")()) ?? "", problem);
  });

  it("waits for a pool that is missing, nearly full or in use, and reports no problem", async () => {
    const round = agent();
    await sh("mount -t tmpfs tmpfs /run/here");
    assert.deepEqual([await round(), await sh("ls -A /run/here; umount /run/here")], [undefined, ""]);
    await sh("fallocate -l $(($(stat -f -c '%a * %S' /run/here) - 32 * 1048576)) /run/here/filler; sync -f /run/here");
    assert.deepEqual([await round(300_000), attempts], [undefined, 0]);
    await sh("rm /run/here/filler; btrfs filesystem sync /run/here");
    for (fault of ["No space left on device", "Device or resource busy"]) assert.equal(await round(300_000), undefined);
    assert.equal(attempts, 2);
  });

  it("yields to another trial, and cleans up after an interrupted check of any storage", async () => {
    storages = [];
    await tryStorage(
      endingAt(machine.host, (_, [verb]) => verb === "receive"),
      STORAGE,
    );
    const round = agent();
    {
      const lock = await takeHostLock(machine.host, PATHS.trialLock, "a check");
      await using _held = typeof lock === "string" ? assert.fail(lock) : lock;
      assert.equal(await tryStorage(machine.host, STORAGE), "Busy");
      await round();
      assert.equal(await sh("ls -A /run/here"), ".quorate-trial");
    }
    await round();
    assert.equal(await sh(`find /run/here ${PATHS.storageTrials} -mindepth 1`), "");
  });
});
