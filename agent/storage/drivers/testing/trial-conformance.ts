import assert from "node:assert/strict";
import { it } from "node:test";
import { LONG, sized } from "../../../../lib/testing/long.ts";
import type { Host } from "../../../host/index.ts";
import { runTrial } from "../trial-steps.ts";
import { made, read, suite } from "./conformance.ts";
import { openStorage } from "./open-storage.ts";

/** Simulates an agent's crash: all commands fail, starting with the first that matches `ends`. */
export function endingAt(host: Host, ends: (command: string, args: readonly string[]) => boolean): Host {
  let hasEnded = false;
  return {
    ...host,
    run: (command, args, options) => {
      hasEnded ||= ends(command, args);
      return hasEnded ? Promise.reject(new Error("the agent has ended")) : host.run(command, args, options);
    },
  };
}

/** Contract tests of a storage's trial. @param listing a shell command that lists the storage's contents */
export function trialConformance(storage: Parameters<typeof openStorage>[1], listing: string) {
  const trial = (host: Host) => {
    const driver = openStorage(host, storage);
    return runTrial(host, driver, driver.trialArea ?? assert.fail());
  };
  const contents = async (host: Host) => (await host.run("sh", ["-ec", listing], { timeoutMs: 60_000 })).stdout;

  return suite("the trial of a storage", (on) => {
    it("passes, shows in no listing, and removes what an interrupted trial has left", async () => {
      const { host, here } = on();
      const { root, path } = await made(on(), 181);
      const [before, data] = [await contents(host), await read(host, path, 16)];
      let receives = 0;
      await trial(endingAt(host, (_, [verb]) => verb === "receive" && ++receives === 2));
      assert.match(await contents(host), /quorate-trial.*vm-\d+-copy/);
      assert.deepEqual(
        (await here.list()).map(({ id }) => id.vmid),
        [root.vmid],
      );
      assert.deepEqual(await here.recoveryPoints?.list(), []);
      assert.deepEqual(await trial(host), { result: "Passed" });
      assert.deepEqual([await contents(host), await read(host, path, 16)], [before, data]);
    });

    if (LONG)
      it("leaves nothing that cannot be removed, at whichever command it is interrupted", async () => {
        const { host, here } = on();
        const before = await contents(host);
        for (let limit = 0, left = -1; left < 0; limit += sized(11, 1)) {
          left = limit;
          await trial(endingAt(host, () => left-- === 0));
          await here.trialArea?.remove();
          assert.equal(await contents(host), before, `after ${limit} commands`);
        }
      });
  });
}
