import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Guest } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import type { AgentReport, CacheSnapshot, Work } from "../runtime/index.ts";
import { planGuests } from "./controller.ts";

const now = { wallMs: 0 };
const object = (kind: string, name: string, spec: object, more: object = {}) => {
  const metadata = { name, namespace: "lab", uid: `uid-${name}`, resourceVersion: "7" };
  return { ...withDefaults(kind, { apiVersion: "quorate.dev/v1alpha1", kind, metadata, spec }), ...more };
};
const guest = (name: string, spec: object = {}, status: object = {}) =>
  object("Guest", name, { service: { unit: `${name}.service` }, ...spec }, { status }) as unknown as Guest;

/** Three nodes whose hosts know none of the guests. */
function snapshot(guests: readonly Guest[], more: object = {}): CacheSnapshot {
  const sought = { guestUids: guests.map(({ metadata }) => metadata.uid) };
  const names = ["n1", "n2", "n3"];
  const status = { state: "Online", capacity: { cpu: 8, memoryBytes: 2 ** 34 }, sought };
  return {
    namespace: "lab",
    clusters: [
      object("Cluster", "lab", { links: [{ network: "10.6.0.0/24" }] }, { status: { config: { version: 1 } } }),
    ],
    nodes: names.map((name) => object("ClusterNode", name, {}, { status })),
    guests,
    resources: [],
    haPolicies: [],
    groups: [],
    rules: [],
    jobs: [],
    inventories: [],
    leases: [],
    migrations: [],
    agents: () => new Map(names.map((name) => [name, { liveness: { state: "Alive" } } as AgentReport])),
    config: { metadata: { name: "quorate-corosync", resourceVersion: "3" } },
    ...more,
  } as unknown as CacheSnapshot;
}

/**
 * All writes of the plan, in order, as `kind name: what`.
 * @param present as the API server has it, if the caches are older
 */
function plan(cached: CacheSnapshot, present: Partial<CacheSnapshot> = {}): string[] {
  const { guests, resources, leases } = { ...cached, ...present };
  const first = planGuests(cached, undefined, now, {});
  const made =
    "needs" in first ? planGuests(cached, undefined, now, { present: { guests, resources, leases } }) : first;
  assert.ok("work" in made);
  return told(made.work);
}

function told(work: Work): string[] {
  if (work.verb === "inOrder" || work.verb === "apart") return work.work.flatMap(told);
  if (work.verb === "fail") return [`fail ${work.error.reason}`];
  if (work.verb !== "patch") return [];
  const { metadata = {}, status = {} } = work.change as {
    metadata?: object;
    status?: { conditions?: { reason: string }[] };
  };
  const { conditions, ...given } = status;
  const { uid: _, ...marks } = metadata as { uid?: string };
  const what = conditions === undefined ? { ...marks, ...given } : conditions[0]?.reason;
  return [`${work.type.kind} ${work.key.name}: ${JSON.stringify(what)}`];
}

describe("a new guest", () => {
  test("gets its number and node in one write, on the revision that was read, after the number is noted as used", () => {
    assert.deepEqual(plan(snapshot([guest("web")])), [
      'Cluster lab: {"resourceVersion":"7","annotations":{"quorate.dev/used-vmids":"100","quorate.dev/reserved-vmids":"uid-web=100"}}',
      'ConfigMap quorate-corosync: {"resourceVersion":"3","annotations":{"quorate.dev/used-vmids":"100"}}',
      'Guest web: {"resourceVersion":"7","nodeName":"n1","vmid":100}',
    ]);
  });

  test("does not get the vmid of disks whose Guest an etcd restore has erased", () => {
    const inventories = [{ metadata: { name: "n2" }, status: { disks: [{ vmid: 100, uid: "erased", role: "Own" }] } }];
    assert.match(plan(snapshot([guest("web")], { inventories })).at(-1), /"vmid":101/);
  });

  describe("whose vmid was reserved, and whose own write was rejected,", () => {
    const noted = (...guests: Guest[]) => {
      const [cluster] = snapshot([]).clusters;
      const annotations = { "quorate.dev/used-vmids": "100", "quorate.dev/reserved-vmids": "uid-web=100" };
      return plan(snapshot(guests, { clusters: [{ ...cluster, metadata: { ...cluster?.metadata, annotations } }] }));
    };
    const vmids = (...guests: Guest[]) =>
      noted(...guests).flatMap((write) => /^Guest (\w+):.*"vmid":(\d+)/.exec(write)?.slice(1).join("=") ?? []);

    test("gets that number at the next try, and no other guest does", () => {
      assert.deepEqual(noted(guest("web")).slice(1), ['Guest web: {"resourceVersion":"7","nodeName":"n1","vmid":100}']);
      assert.deepEqual(vmids(guest("db"), guest("web")), ["db=101", "web=100"]);
      assert.deepEqual(vmids(guest("db")), ["db=101"]);
    });

    test("gives way to a guest that has that number or asks for it", () => {
      assert.deepEqual(vmids(guest("db", {}, { nodeName: "n1", vmid: 100 }), guest("web")), ["web=101"]);
      assert.deepEqual(vmids(guest("web"), guest("x", { vmid: 100 })), ["web=101", "x=100"]);
    });
  });

  test("is assigned nothing until an uncached read confirms that it has no node", () => {
    const cached = snapshot([guest("web")]);
    assert.deepEqual(planGuests(cached, undefined, now, {}), { needs: ["present"] });
    assert.deepEqual(plan(cached, { guests: [guest("web", {}, { nodeName: "n2", vmid: 100 })] }), []);
    const onRecord = [
      { metadata: { name: "web" }, spec: {}, status: { nodeName: "n3" } },
    ] as unknown as CacheSnapshot["resources"];
    assert.match(plan(cached, { resources: onRecord }).at(-1) ?? "", /"nodeName":"n3"/);
  });

  test("counts towards the load for guests placed in the same reconcile", () => {
    const guests = Array.from({ length: 30 }, (_, i) => guest(`g${i}`));
    const written = plan(snapshot(guests)).join();
    for (const node of ["n1", "n2", "n3"]) assert.equal(written.split(`"nodeName":"${node}"`).length - 1, 10);
  });

  test("reports that the hosts are being asked only when that lasts", () => {
    const createdAt = (ms: number) => {
      const web = guest("web");
      const metadata = { ...web.metadata, creationTimestamp: new Date(ms).toISOString() };
      return plan(snapshot([], { guests: [{ ...web, metadata }] }));
    };
    assert.deepEqual([createdAt(-2_000), createdAt(-10_000)], [[], ['Guest web: "HostsAsked"']]);
  });

  test("waits while the Cluster is not adopted", () => {
    const [cluster] = snapshot([]).clusters;
    const clusters = (status: object) => ({ clusters: [{ ...cluster, status }] });
    assert.deepEqual(plan(snapshot([guest("web")], clusters({}))), []);
  });

  test("is not bound if vmids are exhausted, its vmid is taken, or the used list is unreadable", () => {
    const db = guest("db", {}, { nodeName: "n1", vmid: 100 });
    assert.deepEqual(plan(snapshot([db, guest("web", { vmid: 100 })])), ['Guest web: "VmidTaken"']);
    const [cluster] = snapshot([]).clusters;
    const range = { ...cluster, spec: { ...cluster?.spec, guestIds: { lower: 100, upper: 101 } } };
    assert.match(plan(snapshot([db, guest("web")], { clusters: [range] })).at(-1) ?? "", /Guest web: "NoVmidLeft"/);
    const metadata = { ...cluster?.metadata, annotations: { "quorate.dev/used-vmids": "oops" } };
    const unreadable = snapshot([guest("web")], { clusters: [{ ...cluster, metadata }] });
    assert.deepEqual(plan(unreadable), ["fail UsedVmidsUnreadable"]);
  });
});

test("a guest that has disks is marked before it is bound to them, so that no empty ones are made", () => {
  const volumes = [{ name: "root", storageName: "tank", size: "1Gi" }];
  const lost = guest("web", { volumes });
  const disk = { vmid: 100, volume: "root", storageName: "tank", uid: "uid-web" };
  const of = (one: Guest) => {
    const world = snapshot([one]);
    const [n1, ...others] = world.nodes;
    const sought = { guestUids: ["uid-web"], disks: [disk] };
    return plan({ ...world, nodes: [{ ...n1, status: { ...n1?.status, sought } }, ...others] } as CacheSnapshot);
  };
  assert.deepEqual(of(lost).slice(2), [
    'Guest web: {"resourceVersion":"7","annotations":{"quorate.dev/provisioned":"true"}}',
  ]);
  const marked = { ...lost, metadata: { ...lost.metadata, annotations: { "quorate.dev/provisioned": "true" } } };
  assert.deepEqual(of(marked).slice(2), [
    'Guest web: {"resourceVersion":"7","nodeName":"n1","vmid":100,"lastNodeName":"n1"}',
  ]);
});

test("a guest that was given disks is marked, and one that was bound by hand gets its number", () => {
  const ran = guest("ran", {}, { nodeName: "n2", vmid: 7, volumes: [{ name: "root" }] });
  const bound = guest("bound", {}, { nodeName: "n1" });
  assert.deepEqual(
    plan(snapshot([ran, bound])).filter((write) => write.startsWith("Guest")),
    [
      'Guest ran: {"resourceVersion":"7","annotations":{"quorate.dev/provisioned":"true"}}',
      'Guest bound: {"resourceVersion":"7","vmid":100}',
    ],
  );
});

test("a new guest is placed by the HAGroup of its policy, before that has generated its HAResource", () => {
  const groups = [object("HAGroup", "last", { nodes: [{ name: "n3" }], enforcement: "Required" })];
  const haPolicies = [object("HAPolicy", "all", { guestSelector: {}, groupName: "last" })];
  assert.match(plan(snapshot([guest("web1")], { groups, haPolicies })).join(), /n3/);
  assert.doesNotMatch(plan(snapshot([guest("web1")], { groups })).join(), /n3/);
});
