import assert from "node:assert/strict";
import { test } from "node:test";
import { adoptGuests } from "./adopt-guests.ts";

test("a stopped guest is not adopted from an old disk while another host's pool is not imported", () => {
  const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
  const guests = [{ metadata: { name: "web", uid: "new" }, spec: { vmid: 100, volumes } }];
  const disks = [{ vmid: 100, volume: "root", storageName: "tank", uid: "old", run: 1 }];
  const outcome = (n2) => {
    const nodes = Object.entries({ n1: { disks }, n2 }).map(([name, found]) => ({
      metadata: { name },
      status: { found },
    }));
    const { adopted, unclear } = adoptGuests({ resources: [], nodes, guests, alive: new Set(["n1", "n2"]) });
    return [adopted.map(({ node }) => node), unclear];
  };
  assert.deepEqual(outcome({}), [["n1"], []]);
  assert.deepEqual(outcome({ missingStorages: ["tank"] }), [[], ["web"]]);
});

test("the Guest of a standby stays bound to its node when only the Cluster is applied again", () => {
  const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
  const disks = [{ vmid: 100, volume: "root", storageName: "tank", uid: "u", run: 4, replicaOf: "100-mirror" }];
  const nodes = ["n1", "n2"].map((name) => ({ metadata: { name }, status: { found: { disks } } }));
  const nodeOf = (status) => {
    const guests = [{ metadata: { name: "web", uid: "u" }, spec: { vmid: 100, volumes }, status }];
    return adoptGuests({ resources: [], nodes, guests, alive: new Set(["n1", "n2"]) }).adopted[0].node;
  };
  assert.deepEqual([{}, { nodeName: "n2" }, { nodeName: "n3" }].map(nodeOf), ["n1", "n2", "n1"]);
});
