import assert from "node:assert/strict";
import { test } from "node:test";
import { HostSyncSource } from "./source.ts";

test("the TPM state of a machine that ran through an adoption is opened with the present uid", async () => {
  const volumes = [{ vmid: 100, volume: "tpm-state", storage: "tank", guest: "old" }];
  const source = new HostSyncSource({
    host: { run: async (_program, args) => ({ stdout: args.at(-1) }) },
    storages: { of: () => ({ clones: {}, incoming: {}, activate: async (_ref, uid) => ({ path: `/${uid}` }) }) },
    drivers: { sync: { stateVolumes: async () => ({ id: "s1", volumes }) } },
  });
  assert.equal(await source.stateFingerprint("web", "new"), "/new");
});
