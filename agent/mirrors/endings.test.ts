import assert from "node:assert/strict";
import { test } from "node:test";
import { MIRROR_ANNOTATION } from "../../crds/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { Endings } from "./endings.ts";

test("a restarted agent cleans up once after a mirror that its predecessor saw, and after no other", async () => {
  const [clock, files, cleaned] = [new ManualClock(), new Map(), []];
  const guests = ["mirrored", "adopted"].map((name, index) => ({
    metadata: { name, uid: name, annotations: index === 0 ? { [MIRROR_ANNOTATION]: "west" } : {} },
    status: { nodeName: "n1", lastNodeName: "n1", vmid: 100 + index },
  }));
  const warnings = [];
  const parts = {
    log: { warn: (_, message) => warnings.push(message) },
    clock,
    node: "n1",
    namespace: "lab",
    caches: { guests: () => guests },
    ledger: { withoutSpentReleases: (guest) => guest },
    mirror: () => undefined,
    host: {
      readFile: async (path) => files.get(path),
      writeFileAtomic: async (path, text) => {
        if (warnings.length === 0) throw new Error("disk full");
        files.set(path, text);
      },
      folders: { make: async () => {} },
    },
    locks: { acquire: async (name) => void cleaned.push(name) },
    storages: { replicatedVolumes: () => [] },
    replication: { retentionScope: () => ({ nodes: [] }) },
  };
  const runAgent = async () => {
    const endings = new Endings(parts);
    for (let seconds = 0; seconds < 60; seconds += 5) {
      endings.reconcile();
      await clock.advance(5_000);
    }
    await endings.close();
  };
  await runAgent();
  assert.deepEqual(cleaned, []);
  assert.match(warnings.join(), /cannot save the mirrored guests: .*disk full/);
  guests[0].metadata.annotations = {};
  await runAgent();
  await runAgent();
  assert.deepEqual(cleaned, ["mirrored"]);
});
