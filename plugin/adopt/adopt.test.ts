import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Cluster, ClusterNode, Condition, Guest } from "../../crds/index.ts";
import { adopt, adoptGuest, adoptHost } from "./adopt.ts";

const clusterWith = (...conditions: Pick<Condition, "type" | "status" | "reason" | "message">[]) =>
  ({ metadata: { name: "lab", namespace: "lab", uid: "c2" }, spec: {}, status: { conditions } }) as unknown as Cluster;

function api(clusters: Cluster[], guests = [], nodes = []) {
  const patches: object[] = [];
  const client = {
    list: async ({ kind }) => ({ items: { Cluster: clusters, Guest: guests, ClusterNode: nodes }[kind] }),
    get: async (_, { name }) => guests.find(({ metadata }) => metadata.name === name),
    mergePatch: async (_: unknown, __: unknown, patch: object) => void patches.push(patch),
  } as unknown as Parameters<typeof adopt>[0];
  return { client, patches };
}

test("the consent is for this object, by its uid", async () => {
  const message = "web1 (100) on n2. To consent: kubectl quorate adopt -n lab";
  const proposed = { type: "Adopted", status: "False", reason: "NotAdopted", message } as const;
  const { client, patches } = api([clusterWith(proposed)]);
  assert.match(await adopt(client, "lab"), /web1 \(100\) on n2\.$/);
  assert.deepEqual(patches, [{ metadata: { uid: "c2", annotations: { "quorate.dev/adopt": "c2" } } }]);
});

test("refuses consent while adoption is blocked, and reports why", async () => {
  const blocked = { type: "Adopted", status: "False", reason: "NodeSilent", message: "bring n3 back" } as const;
  const { client, patches } = api([clusterWith(blocked)]);
  await assert.rejects(adopt(client, "lab"), { reason: "NodeSilent", message: "bring n3 back" });
  assert.deepEqual(patches, []);
});

test("a cluster that has its hosts needs no consent", async () => {
  const { client, patches } = api([clusterWith()]);
  await assert.rejects(adopt(client, "lab"), { reason: "NothingToAdopt" });
  await assert.rejects(adopt(api([]).client, "lab"), { reason: "NoCluster" });
  assert.deepEqual(patches, []);
});

test("one consent covers the recreated guests, but no import, restore or guest with another's disks", async () => {
  const waiting = (name, annotations = {}) => ({
    metadata: { name, uid: `${name}-2`, annotations },
    status: { conditions: [{ type: "Ready", reason: "NotAdopted" }] },
  });
  const guests = ["web1", "web2", "imported", "renamed"].map((name) => waiting(name));
  guests.push(waiting("restored", { "quorate.dev/restore": "r" }));
  const sought = {
    guests: ["web1", "web2", "imported", "restored", "former"].map((name) => ({ name, uids: [name] })),
    disks: ["web1", "web2", undefined, "restored", "former"].map((uid) => ({ uid })),
  };
  const { client, patches } = api([clusterWith()], guests, [{ status: { sought } }]);
  await adopt(client, "lab");
  assert.deepEqual(
    patches.map(({ metadata }) => metadata.uid),
    ["web1-2", "web2-2"],
  );
});

describe("a guest with older disks on the hosts", () => {
  const guest = (reason: string, status: object = {}) =>
    ({
      metadata: { name: "web1", uid: "g2" },
      status: { conditions: [{ type: "Ready", reason, message: "n1 has them" }], ...status },
    }) as unknown as Guest;
  const decide = async (found: Guest | undefined, asNew = false) => {
    const patches: object[] = [];
    const get = async () => found;
    const mergePatch = async (_: unknown, __: unknown, patch: object) => void patches.push(patch);
    await adoptGuest({ get, mergePatch } as unknown as Parameters<typeof adopt>[0], "lab", "web1", asNew);
    return patches;
  };

  test("the user's decision is tied to the object's uid", async () => {
    const decided = (said: string) => [{ metadata: { uid: "g2", annotations: { "quorate.dev/adopt": said } } }];
    assert.deepEqual(await decide(guest("NotAdopted")), decided("g2"));
    for (const reason of ["NotAdopted", "PlaceUnclear"])
      assert.deepEqual(await decide(guest(reason), true), decided("new/g2"));
  });
  test("a node is chosen only if it reports disks", async () => {
    const choose = async (disks) => {
      const patches = [];
      const get = async ({ kind }) => (kind === "Guest" ? guest("PlaceUnclear") : { status: { sought: { disks } } });
      await adoptGuest({ get, mergePatch: async (_, __, patch) => patches.push(patch) }, "lab", "web1", false, "n2");
      return patches[0].metadata.annotations;
    };
    assert.deepEqual(await choose([{ vmid: 100 }]), { "quorate.dev/adopt": "g2@n2" });
    await assert.rejects(choose([]), /n2 reports no disks of Guest "web1"/);
  });
  test("no decision is accepted if it waits for something else, or is bound", async () => {
    await assert.rejects(decide(guest("PlaceUnclear")), {
      reason: "NothingToAdopt",
      message: /waits for something else: n1 has them/,
    });
    await assert.rejects(decide(guest("Running", { nodeName: "n1" })), { reason: "NothingToAdopt" });
    await assert.rejects(decide(undefined), { reason: "GuestNotFound" });
  });
});

test("a host abandons a foreign cluster only if it reports one, and for this object", async () => {
  const patches: object[] = [];
  const give = async (message: string, passed = true) => {
    const status = { corosync: { lastLoad: { message } }, prechecks: [{ name: "ForeignCluster", passed }] };
    const node = { metadata: { name: "n4", uid: "u4" }, status } as ClusterNode;
    const mergePatch = async (_: unknown, __: unknown, patch: object) => void patches.push(patch);
    const client = { get: async () => node, mergePatch } as unknown as Parameters<typeof adopt>[0];
    return adoptHost(client, "lab", "n4");
  };
  await assert.rejects(give("AuthKeyInUse: no"), { reason: "NothingToAdopt" });
  assert.match(await give("OtherCluster: this host has a corosync.conf"), /before-quorate/);
  await give("", false);
  const given = { metadata: { uid: "u4", annotations: { "quorate.dev/adopt": "new/u4" } } };
  assert.deepEqual(patches, [given, given]);
});
