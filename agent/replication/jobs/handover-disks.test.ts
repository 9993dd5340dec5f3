import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { recoverHandover, rememberHandover } from "./handover-disks.ts";

test("a failover replaces no disk if the recovery point of one was deleted", async () => {
  using host = new FakeHost();
  const volumes = ["root", "data"].map((volume) => ({
    ref: { vmid: 100, volume, storage: "tank" },
    version: "v1",
    branch: `kept-${volume}`,
  }));
  await rememberHandover(host, 100, { run: 2, volumes });
  const [replaced, warnings] = [[], []];
  const storage = {
    inspect: async () => [{ versions: [{ id: "v1" }] }],
    activate: async () => {},
    recoveryPoints: {
      list: async () => [{ name: "kept-root" }],
      open: async (name) => (name === "kept-root" ? { path: name } : assert.fail("no such branch")),
      replace: async ({ volume }) => replaced.push(volume),
      close: async () => {},
    },
  };
  const log = { warn: (_, message) => warnings.push(message) };
  const parts = { host, clock: { wallMs: () => 0 }, log, storages: { of: () => storage } };
  assert.equal(await recoverHandover(parts, 100, "u100"), "Lost");
  assert.deepEqual(replaced, []);
  assert.match(warnings.join(), /a recovery point is missing/);
});
