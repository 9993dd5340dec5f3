import assert from "node:assert/strict";
import { test } from "node:test";
import { RESTORE_ANNOTATION } from "../../crds/index.ts";
import { planPolicy } from "./policies.ts";
import { planRestore } from "./restores.ts";

const volumes = [{ name: "root", storageName: "tank" }];

function worldWith(nodeName, lost, backups = []) {
  return {
    namespace: "lab",
    guests: [{ metadata: { name: "web1", uid: "g" }, spec: { volumes }, status: { nodeName, vmid: 100, volumes } }],
    backupStores: [{ metadata: { name: "vault" }, spec: {} }],
    backups,
    backupsOf: new Map([["web1", backups]]),
    isLost: (node) => node === lost,
    wallMs: Date.parse("2026-01-01T02:30:00Z"),
  };
}

test("a scheduled backup keeps its retries until the guest has a node that answers", () => {
  const failed = {
    metadata: { name: "web1-nightly-20260101-023000", creationTimestamp: "2026-01-01T02:00:00Z" },
    spec: { guestName: "web1", storeName: "vault", policyName: "nightly" },
    status: { phase: "Failed", completionTime: "2026-01-01T02:02:00Z" },
  };
  const createdIn = (world) => {
    const policy = {
      metadata: {
        name: "nightly",
        namespace: "lab",
        uid: "p",
        generation: 1,
        creationTimestamp: "2026-01-01T01:00:00Z",
      },
      spec: { guestSelector: {}, storeName: "vault", schedule: "02:00", timeZone: "UTC" },
    };
    const { status } = planPolicy(world, policy, world.guests)[0].object;
    return planPolicy(world, { ...policy, status }, world.guests).map(({ object }) => object.metadata.name);
  };
  const retry = ["web1-nightly-20260101-023000-2"];
  assert.deepEqual(createdIn(worldWith("n1", "n1", [failed])), []);
  assert.deepEqual(createdIn(worldWith("n1", undefined, [failed])), retry, "after the reboot");
  assert.deepEqual(createdIn(worldWith("n2", "n1", [failed])), retry, "after a failover");
});

test("a restore in place outlasts a reboot of its node, and fails when the guest has left it", () => {
  const restore = {
    metadata: { name: "r", namespace: "lab", uid: "u", annotations: { [RESTORE_ANNOTATION]: "u" } },
    spec: { backupName: "b", inPlace: true },
    status: { phase: "Running", nodeName: "n1", guestName: "web1" },
  };
  const next = (world, status) => {
    const { phase, conditions } = planRestore(world, { ...restore, status })[0].change.status;
    return { ...status, phase, conditions };
  };
  const summary = ({ phase, conditions }) => `${phase} ${conditions[0].reason}`;
  const waiting = next(worldWith("n1", "n1"), restore.status);
  assert.equal(summary(waiting), "Running NodeLost");
  assert.equal(summary(next(worldWith("n1", undefined), waiting)), "Running Downloading");
  assert.equal(summary(next(worldWith("n2", "n1"), waiting)), "Failed NodeLost");
});
