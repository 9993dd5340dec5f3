import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type ClusterNode,
  CRM_HOLDER,
  dataByNode,
  type Guest,
  nodeLeaseName,
  type SoughtOnHost,
} from "../../crds/index.ts";
import { type Whereabouts, type Witnesses, whereaboutsOf } from "./whereabouts.ts";

const disk = { vmid: 100, volume: "root", storageName: "tank", uid: "new" };
const ROOT = [{ name: "root", storageName: "tank", size: "1Gi" }];

interface GuestSetup {
  readonly uid?: string;
  readonly spec?: object;
  readonly status?: object;
  readonly annotations?: Record<string, string>;
  /** What each responding host reports about the guest. */
  readonly hosts?: Readonly<Record<string, Partial<SoughtOnHost>>>;
  /** Hosts that do not answer. */
  readonly silent?: readonly string[];
  readonly alive?: readonly string[];
  readonly resource?: object;
  readonly copies?: readonly object[];
  /** Guests in the Lease of a node. */
  readonly leases?: Readonly<Record<string, string>>;
  readonly holder?: string;
}

/** What becomes of the Guest "web" with the uid "new". */
function of({
  hosts = { n1: {}, n2: {} },
  silent = [],
  spec = {},
  status,
  annotations = {},
  ...told
}: GuestSetup): Whereabouts {
  const guest = {
    metadata: { name: "web", namespace: "lab", uid: told.uid ?? "new", annotations },
    spec,
    status,
  } as unknown as Guest;
  const answering = Object.entries(hosts).map(([name, has]) => ({
    metadata: { name },
    status: { sought: { guestUids: [guest.metadata.uid], ...has } },
  }));
  const witnesses = {
    nodes: [...answering, ...silent.map((name) => ({ metadata: { name } }))] as ClusterNode[],
    alive: new Set(told.alive ?? Object.keys(hosts)),
    resources: told.resource === undefined ? [] : [{ metadata: { name: "web" }, status: told.resource }],
    jobs: told.copies === undefined ? [] : [{ spec: { guestName: "web" }, status: { copies: told.copies } }],
    leases: Object.entries(told.leases ?? {}).map(([node, guests]) => ({
      metadata: { name: nodeLeaseName(node), annotations: { "quorate.dev/guests": guests } },
      spec: { holderIdentity: told.holder ?? `${node}/boot` },
    })),
  } as unknown as Witnesses;
  return whereaboutsOf(guest, witnesses);
}
const says = (told: GuestSetup) => {
  const answer = of(told);
  return "message" in answer ? `${answer.is}: ${answer.message}` : answer.is;
};
const given = (told: GuestSetup) => {
  const answer = of(told);
  return answer.is === "Known" ? answer.given : answer;
};

describe("a guest without a node is new", () => {
  test("when nobody knows it, whether or not it has volumes", () => {
    assert.equal(says({}), "New");
    assert.equal(says({ spec: { volumes: ROOT } }), "New");
  });
  test("while a host is off, if nothing places the guest there", () => assert.equal(says({ silent: ["n3"] }), "New"));
  test("only after all live agents have reported", () =>
    assert.match(
      says({ silent: ["n3"], alive: ["n1", "n2", "n3"] }),
      /^HostsAsked: the agent of n3 has not reported yet/,
    ));
  test("when a fence has removed it from the Lease, and not while the fence has left it there", () => {
    assert.equal(says({ silent: ["n3"], leases: { n3: "{}" }, holder: CRM_HOLDER }), "New");
    assert.deepEqual(given({ silent: ["n3"], leases: { n3: '{"web":""}' }, holder: CRM_HOLDER }), { nodeName: "n3" });
  });
});

describe("a guest whose status was lost belongs where it was", () => {
  test("where it runs, with the vmid that the host remembers", () => {
    const guests = [{ name: "web", running: true, vmid: 100, uids: ["new"] }];
    const hosts = { n1: {}, n2: { guests, disks: [disk] } };
    assert.deepEqual(given({ hosts, spec: { volumes: ROOT } }), { nodeName: "n2", lastNodeName: "n2", vmid: 100 });
  });
  test("where its disks are: they name this very object", () => {
    const hosts = { n1: { disks: [{ ...disk, replicaOf: "100-0" }] }, n2: { disks: [disk] } };
    const annotations = { "quorate.dev/provisioned": "true" };
    assert.deepEqual(given({ hosts, annotations, spec: { volumes: ROOT } }), {
      nodeName: "n2",
      lastNodeName: "n2",
      vmid: 100,
    });
  });
  test("where its HAResource has it, if that host has older disks: HA moves it to the newest", () => {
    const resource = { state: "RequestStart", nodeName: "n1" };
    const setup = (n1) => ({ resource, spec: { volumes: ROOT }, hosts: { n1, n2: { disks: [disk] } } });
    const { nodeName, lastNodeName } = given(setup({ disks: [{ ...disk, replicaOf: "100-0" }] }));
    assert.deepEqual([nodeName, lastNodeName], ["n1", "n2"]);
    assert.match(says(setup({})), /^PlaceUnclear/, "n1 may have lost newer disks");
    const ignored = {
      ...setup({ disks: [{ ...disk, replicaOf: "100-0" }] }),
      resource: { ...resource, state: "Ignored" },
    };
    assert.match(says(ignored), /^PlaceUnclear/, "HA would not move it");
  });
  test("where its HAResource has it, also when that host is gone: HA decides what comes next", () =>
    assert.deepEqual(given({ silent: ["n3"], resource: { nodeName: "n3" } }), { nodeName: "n3" }));
  test("where the Lease of a host that is silent names it, however old it is", () =>
    assert.deepEqual(given({ silent: ["n3"], leases: { n3: '{"web":""}' } }), { nodeName: "n3" }));
});

describe("a guest whose previous node is unclear is not placed", () => {
  const unclear = (told: GuestSetup, why: RegExp) => {
    assert.match(says(told), /^PlaceUnclear: it had a node before, so it is not placed again: /);
    assert.match(says(told), why);
  };
  test("its disks may be on a host that does not answer", () => {
    const spec = { volumes: ROOT };
    const why = /and no host that answers has its disks; bring n3 back/;
    unclear({ silent: ["n3"], spec, annotations: { "quorate.dev/provisioned": "true" } }, why);
    unclear({ silent: ["n3"], spec, copies: [{ nodeName: "n1" }] }, why);
    unclear({ silent: ["n3"], spec, resource: { nodeName: "n3" } }, why);
    unclear({ silent: ["n3"], spec, hosts: { n1: { disks: [disk] } } }, /n3 does not answer and may have newer ones/);
  });
  test("two sources name different nodes", () => {
    unclear(
      { resource: { nodeName: "n1" }, leases: { n2: '{"web":""}' } },
      /HAResource has it on n1, but it has a process on n2/,
    );
    unclear(
      { resource: { nodeName: "n1" }, spec: { volumes: ROOT }, hosts: { n1: {}, n2: { disks: [disk] } } },
      /n2 has its disks .* on n1/,
    );
    unclear(
      { spec: { volumes: ROOT }, hosts: { n1: { disks: [disk] }, n2: { disks: [disk] } } },
      /n1 has its own disks, n2 has its own disks: .* adopt web -n lab --node NODE/,
    );
  });
});

describe("a stopped guest with disks on several nodes", () => {
  const disk = { vmid: 100, volume: "root", storageName: "tank", uid: "u" };
  const own = (run) => ({ ...disk, run, final: true });
  const copy = (run, sequence, replicaOf = "100-0") => ({ ...disk, run, sequence, replicaOf });
  const told = (held, node?, more = {}) => ({
    uid: "u",
    spec: { volumes: ROOT },
    annotations: node === undefined ? {} : { "quorate.dev/adopt": `u@${node}` },
    hosts: Object.fromEntries(Object.entries(held).map(([name, disks]) => [name, { disks: [disks].flat() }])),
    ...more,
  });
  const on = (node, number, found = own(number)) => ({
    nodeName: node,
    vmid: 100,
    lastNodeName: node,
    run: { number },
    ...(found.run && !found.replicaOf && { volumes: [{ name: "root", storageName: "tank" }] }),
  });

  test("is bound to the disks of its last run", () => {
    assert.deepEqual(given(told({ n1: own(1), n2: copy(2, 7), n3: own(2) })), on("n3", 2));
    assert.deepEqual(given(told({ n1: own(2), n2: { ...own(2), sequence: 9 } })), on("n2", 2), "moved while stopped");
    const partial = { ...copy(2, 7), replicaOf: undefined };
    assert.deepEqual(given(told({ n1: partial, n2: own(2) })), on("n2", 2), "a failover that never started it");
  });
  test("is bound to the standby copy of a mirror", () =>
    assert.deepEqual(
      given(told({ n1: own(1), n2: copy(2, 3), n3: copy(2, 3, "100-mirror") })),
      on("n3", 2, copy(2, 3)),
    ));
  test("waits for a choice where the disks do not decide, and then begins a later run", () => {
    const cases = [
      [{ n1: own(2), n2: own(2) }, /do not record which is newer/],
      [{ n1: disk, n2: own(2) }, /do not record which is newer/],
      [{ n1: own(1), n2: copy(2, 7) }, /n2 has a copy \(run 2\), n1 has its own disks \(run 1\): no host has the/],
      [{ n1: copy(2, 5), n2: { ...copy(2, 7), final: true } }, /no host has the disks of its last run/],
    ];
    for (const [held, cause] of cases) {
      assert.match(says(told(held)), cause);
      assert.match(says(told(held, "n9")), /^PlaceUnclear: .* kubectl quorate adopt web -n lab --node NODE$/);
      assert.deepEqual(given(told(held, "n1")), on("n1", 3, held.n1));
    }
  });
  test("is not bound to older data, or to copies of different moments, even by choice", () => {
    assert.match(says(told({ n1: own(1), n2: own(2) }, "n1")), /n1 was chosen, but .* are on n2/);
    const spec = { volumes: [...ROOT, { ...ROOT[0], name: "data" }] };
    const mixed = { n1: [copy(2, 5), { ...copy(2, 6), volume: "data" }] };
    assert.match(says(told(mixed, "n1", { spec })), /n1 has an incomplete copy/);
  });
  test("waits for a pool that is not imported, or continues without it by choice", () => {
    const without = (storage, n1 = { disks: [own(1)] }) => ({ hosts: { n1, n2: { missingStorages: [storage] } } });
    const cause = /^PlaceUnclear: .* storage "tank" is missing on n2, .* --node n1$/;
    assert.match(says(told({}, undefined, without("tank"))), cause);
    assert.deepEqual(given(told({}, "n1", without("tank"))), on("n1", 2));
    assert.equal(given(told({}, undefined, without("other"))).nodeName, "n1");
    const running = { disks: [own(1)], guests: [{ name: "web", running: true, vmid: 100 }] };
    assert.equal(given(told({}, undefined, without("tank", running))).nodeName, "n1");
  });
  test("continues without a silent host by choice", () => {
    assert.match(says(told({ n1: own(1) }, undefined, { silent: ["n3"] })), /continue without it: .* --node n1$/);
    assert.deepEqual(given(told({ n1: own(1) }, "n1", { silent: ["n3"] })), on("n1", 2));
  });
  test("does not leave the chosen data for a lost host that returns with runs that no copy had", () => {
    // The guest's start on n2 stamps its disk. Those of n1 are from this release or from 0.3.0.
    const cases = [
      [copy(2, 7), "x@2.7,y", "x"],
      [own(2), "x", "x@2,z"],
      [copy(2, 7), "@2.7,y", undefined],
      [own(2), "@2,y", undefined],
    ];
    for (const [chosen, ofChosen, ofLost] of cases)
      for (const lostRun of [3, 4, 5]) {
        const { run, ...binding } = given(told({ n2: chosen }, "n2", { silent: ["n1"] }));
        const number = run.number + 1;
        const status = { ...binding, lastNodeName: "n2", run: { number }, volumes: ROOT };
        const held = { n1: { ...own(lostRun), ancestry: ofLost }, n2: { ...own(number), ancestry: ofChosen } };
        const inventories = Object.entries(held).map(([name, disk]) => ({
          metadata: { name },
          status: { disks: [{ ...disk, role: "Own" }] },
        }));
        const sources = { cluster: { spec: { storages: [{ name: "tank" }] } }, inventories, wallMs: 0 };
        const data = dataByNode({ metadata: { uid: "u" }, spec: { volumes: ROOT }, status }, ["n1", "n2"], sources);
        const [n1, n2] = [data.get("n1"), data.get("n2")];
        const what = `${ofChosen} and ${ofLost} in run ${lostRun}`;
        assert.equal(n1.is, "Older", what);
        assert.equal(n2.isDiverged ? "waits" : n2.is, lostRun > number ? "waits" : "Newest", what);
      }
  });
  test("is found by the uid of its export where no host remembers it", () => {
    const annotations = { "quorate.dev/exported-uid": "old", "quorate.dev/adopt": "u@n2" };
    const found = given(told({ n2: { ...copy(2, 7), uid: "old" } }, undefined, { annotations }));
    assert.deepEqual(found, { ...on("n2", 3, copy(2, 7)), adoptedFrom: ["old"] });
  });
});

describe("a guest that was recreated", () => {
  const old = { ...disk, uid: "old" };
  const guests = [{ name: "web", running: false, vmid: 100, uids: ["old"] }];
  const told = { spec: { volumes: ROOT }, hosts: { n1: {}, n2: { guests, disks: [old] } } };

  test("adopts the earlier disks only after confirmation, or starts without them", () => {
    assert.match(says(told), /^NotAdopted: n2 has .*vmid 100.* kubectl quorate adopt web -n lab.* --as-new$/);
    assert.deepEqual(given({ ...told, annotations: { "quorate.dev/adopt": "new" } }), {
      nodeName: "n2",
      lastNodeName: "n2",
      vmid: 100,
      adoptedFrom: ["old"],
    });
    assert.equal(says({ ...told, annotations: { "quorate.dev/adopt": "new/new" } }), "New");
    assert.match(says({ ...told, annotations: { "quorate.dev/adopt": "old" } }), /^NotAdopted/, "out of a backup");
  });
  test("ignores an earlier start-as-new decision once it has had disks", () => {
    const annotations = { "quorate.dev/adopt": "new/new" };
    const hosts = { n1: { disks: [disk] }, n2: { guests, disks: [] } };
    assert.deepEqual(given({ ...told, hosts, annotations, status: { vmid: 100 } }), {
      nodeName: "n1",
      lastNodeName: "n1",
      vmid: 100,
    });
    assert.match(says({ ...told, annotations: { ...annotations, "quorate.dev/provisioned": "true" } }), /^NotAdopted/);
  });
  test("is never new while the earlier one runs", () => {
    const runs = {
      ...told,
      hosts: { n1: {}, n2: { guests: [{ ...guests[0], running: true }], disks: [old] } },
    } as GuestSetup;
    assert.doesNotMatch(says(runs), /--as-new/);
    assert.match(says({ ...runs, annotations: { "quorate.dev/adopt": "new/new" } }), /^NotAdopted/);
  });
  test("is bound at once where it runs, when it has no disks", () => {
    const hosts = { n1: {}, n2: { guests: [{ name: "web", running: true, vmid: 100, uids: ["old"] }] } };
    assert.deepEqual(given({ hosts, resource: { nodeName: "n2" } }), { nodeName: "n2", lastNodeName: "n2", vmid: 100 });
  });
});
