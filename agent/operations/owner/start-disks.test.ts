import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import type { Guest, GuestStatus } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { rememberHandover } from "../../replication/jobs/handover-disks.ts";
import { FakeStorages } from "../../storage/drivers/testing/fake-storages.ts";
import { snapshotFixture } from "../../storage/drivers/testing/snapshot-fixture.ts";
import { prepareDisks } from "./start-disks.ts";

const RUN = "quorate-100-0-20261121T010000Z";

interface GuestSetup {
  /** Names in the spec. */
  readonly volumes: readonly string[];
  readonly status: GuestStatus;
  readonly annotation?: string;
  /** Gets the names of the volumes that are destroyed. */
  readonly destroyed?: string[];
  /** What is on n2. A copy is of the run above. */
  readonly disks: Readonly<Record<string, "Own" | "Copy">>;
}

/** Prepares a start on n2. @returns the names of the volumes that got an empty disk */
async function made({ volumes, status, annotation, disks, destroyed }: GuestSetup): Promise<string[]> {
  using host = new FakeHost();
  const made: string[] = [];
  const storage = {
    shared: false,
    requireGuest: async () => undefined,
    destroy: async ({ volume }) => void destroyed?.push(volume),
    inspect: async (ids: { vmid: number; volume: string }[]) =>
      ids.map((id) => ({
        id,
        exists: disks[id.volume] !== undefined,
        incarnation: "7",
        versions: disks[id.volume] === "Copy" ? [snapshotFixture(id, { name: RUN, id: "1", order: 1 })] : [],
        ...(disks[id.volume] === "Copy" ? { replicaOf: "100-0" } : {}),
      })),
  };
  const guest = {
    metadata: {
      name: "web1",
      namespace: "lab",
      uid: "u1",
      ...(annotation === undefined ? {} : { annotations: { "quorate.dev/provisioned": annotation } }),
    },
    spec: {
      resources: { cpu: 1, memory: "96Mi" },
      volumes: volumes.map((name) => ({
        name,
        storageName: "tank",
        size: "64Mi",
        ...(name === "swap" && { ifMissing: "CreateEmpty" }),
      })),
      machine: { driver: "QEMU" },
    },
    status: { nodeName: "n2", vmid: 100, ...status },
  } as unknown as Guest;
  await prepareDisks(guest, {
    clock: systemClock,
    log: pino({ level: "silent" }),
    host,
    node: "n2",
    namespace: "lab",
    drivers: { provision: async (_, fresh) => void made.push(...fresh) },
    storages: new FakeStorages(() => storage),
  });
  return made;
}

const ranHere = { lastNodeName: "n2", volumes: [{ name: "root" }] };
const ranThere = { lastNodeName: "n1", volumes: [{ name: "root" }] };

describe("a volume that is added to a guest that has run", () => {
  const volumes = ["root", "data"];

  it("gets its disk at the next start, and the others keep theirs", async () => {
    assert.deepEqual(await made({ volumes, status: ranHere, disks: { root: "Own" } }), ["data"]);
  });

  it("gets it also when that start is on another node, after a failover", async () => {
    assert.deepEqual(await made({ volumes, status: ranThere, disks: { root: "Copy" } }), ["data"]);
  });

  it("gets no disk while one of the guest's existing disks is missing", async () => {
    for (const status of [ranHere, ranThere])
      await assert.rejects(made({ volumes, status, disks: {} }), { reason: "DataMissing" });
  });

  it("is not created empty once a start was announced with it, because a lost node may have its data", async () => {
    const status = { lastNodeName: "n1", volumes: [{ name: "root" }, { name: "data" }] };
    await assert.rejects(made({ volumes, status, disks: { root: "Copy" } }), {
      reason: "DataMissing",
      message:
        /volume "data" is not there; .* Its data are on n1\. If they are permanently lost, put a volume with another/,
    });
  });

  it("is not created empty if it has a copy, even if a restored status lacks it", async () => {
    assert.deepEqual(await made({ volumes, status: ranThere, disks: { root: "Copy", data: "Copy" } }), []);
  });

  it("needs an administrator's confirmation as new after the status was lost", async () => {
    const told = { volumes, status: { lastNodeName: "n2" }, disks: { root: "Own" } } as const;
    await assert.rejects(made({ ...told, annotation: "true" }), {
      reason: "DataMissing",
      message:
        /not known whether it ever had a disk.* kubectl annotate guest web1 -n lab --overwrite quorate.dev\/provisioned=/,
    });
    assert.deepEqual(await made({ ...told, annotation: "root" }), ["data"]);
  });
});

describe("a volume that was taken out of the spec and is added again", () => {
  const volumes = ["root", "old"];

  it("has its old disk", async () => {
    const status = { lastNodeName: "n2", volumes: [{ name: "root" }, { name: "old", lastNodeName: "n2" }] };
    assert.deepEqual(await made({ volumes, status, disks: { root: "Own", old: "Own" } }), []);
    await assert.rejects(made({ volumes, status, disks: { root: "Own" } }), {
      reason: "DataMissing",
      message: /the guest last ran with it here/,
    });
  });

  it("is not created empty on another node, and keeps its disk on the original node", async () => {
    const status = { lastNodeName: "n2", volumes: [{ name: "root" }, { name: "old", lastNodeName: "n1" }] };
    await assert.rejects(made({ volumes, status, disks: { root: "Own" } }), {
      reason: "DataMissing",
      message: /on n1/,
    });
    await assert.rejects(made({ volumes, status, disks: { root: "Own", old: "Own" } }), { reason: "StaleData" });
    // The guest comes back to the node that has the disk.
    const back = { lastNodeName: "n1", volumes: [{ name: "root" }, { name: "old", lastNodeName: "n2" }] };
    assert.deepEqual(await made({ volumes, status: back, disks: { root: "Copy", old: "Own" } }), []);
  });
});

describe("a volume that may begin empty", () => {
  const start = async (lastNodeName, disks) => {
    const [volumes, destroyed] = [["root", "swap"], []];
    const status = { lastNodeName, volumes: volumes.map((name) => ({ name })) };
    return [await made({ volumes, status, disks, destroyed }), destroyed];
  };

  it("does not prevent a failover, and replaces its stale disk", async () => {
    assert.deepEqual(await start("n1", { root: "Copy", swap: "Own" }), [["swap"], ["swap"]]);
  });

  it("is not destroyed where the guest ran last", async () => {
    assert.deepEqual((await start("n2", { root: "Own", swap: "Own" }))[1], []);
  });
});

describe("the first start of a guest", () => {
  it("makes all of its disks", async () => {
    assert.deepEqual(await made({ volumes: ["root", "data"], status: {}, disks: {} }), ["root", "data"]);
  });
});

it("a failed start is repeated on a zvol that got back the writes before a live migration", async () => {
  using host = new FakeHost();
  const id = { vmid: 100, volume: "root", storage: "tank" };
  const versions = [snapshotFixture(id, { name: RUN, id: "1", order: 1 })];
  let disk = { incarnation: "7", replicaOf: "100-0" };
  const storage = {
    shared: false,
    requireGuest: async () => {},
    activate: async () => {},
    inspect: async () => [{ id, exists: true, versions, ...disk }],
    recoveryPoints: {
      list: async () => [{ name: "kept" }],
      open: async () => ({}),
      close: async () => {},
      replace: async () => (disk = { incarnation: "8" }),
    },
  };
  await rememberHandover(host, 100, { run: 2, volumes: [{ ref: id, version: "1", branch: "kept" }] });
  const guest = {
    metadata: { name: "web1", uid: "u1" },
    spec: { volumes: [{ name: "root", storageName: "tank", size: "64Mi" }] },
    status: { nodeName: "n2", vmid: 100, ...ranThere },
  };
  const options = {
    clock: systemClock,
    host,
    node: "n2",
    namespace: "lab",
    storages: new FakeStorages(() => storage),
  };
  await prepareDisks(guest, options);
  assert.equal(disk.incarnation, "8");
  assert.equal(await prepareDisks(guest, options), true);
});
