import assert from "node:assert/strict";
import { describe, it, test } from "node:test";
import { copyTimes, dataTimesOf, hadDisks, newVolumes, nodeOfDisk } from "./guest-disks.ts";
import type { Cluster, Guest, ReplicationJob, ReplicationJobStatus } from "./types.ts";

interface Told {
  /** Of the spec. */
  readonly volumes?: readonly string[];
  /** In the status. */
  readonly known?: readonly string[];
  readonly annotation?: string;
}

const guest = ({ volumes = ["root", "data"], known, annotation }: Told): Guest =>
  ({
    metadata: {
      name: "web1",
      ...(annotation === undefined ? {} : { annotations: { "quorate.dev/provisioned": annotation } }),
    },
    spec: { volumes: volumes.map((name) => ({ name })) },
    status: known === undefined ? {} : { volumes: known.map((name) => ({ name })) },
  }) as unknown as Guest;

describe("a volume that never had a disk", () => {
  const cases: readonly [name: string, told: Told, fresh: readonly string[]][] = [
    ["is each one of a guest that never had any", {}, ["root", "data"]],
    ["is one that was added since the last start", { known: ["root"] }, ["data"]],
    ["is none that the guest ever ran with, also after it was taken out for a time", { known: ["root", "data"] }, []],
    ["is not known when the status was lost, so none is new", { annotation: "true" }, []],
    ["is one that a person did not name then", { annotation: "root, old" }, ["data"]],
    ["is what the status says, whatever the annotation says", { known: ["root", "data"], annotation: "root" }, []],
    ["is none after an answer that names no volume", { annotation: "false" }, []],
  ];
  for (const [name, told, fresh] of cases) it(name, () => assert.deepEqual([...newVolumes(guest(told))], fresh));

  it("does not make a guest one that never had disks", () => {
    assert.deepEqual(
      [{}, { known: [] }, { known: ["root"] }, { annotation: "true" }].map((told) => hadDisks(guest(told))),
      [false, false, true, true],
    );
  });
});

describe("the newest data of a volume", () => {
  it("are where the guest last ran with it", () => {
    const volumes = [{ name: "root" }, { name: "old", lastNodeName: "n1" }];
    const ran = { ...guest({}), status: { lastNodeName: "n2", volumes } };
    assert.deepEqual(
      ["root", "old", "new"].map((name) => nodeOfDisk(ran, name)),
      ["n2", "n1", "n2"],
    );
    assert.equal(nodeOfDisk(guest({}), "root"), undefined);
  });
});

const job = (status: ReplicationJobStatus): ReplicationJob =>
  ({ spec: { guestName: "web1", targetNodeName: "n2" }, status }) as ReplicationJob;
const copy = (nodeName: string, creationTime: string) => ({ nodeName, snapshotName: "s", creationTime });
const time = (minute: number) => `2026-11-21T00:0${minute}:00Z`;
const NOW = Date.parse(time(9));

test("a copy is as new as the newest that any job brought there, though its job has turned round and copies elsewhere", () => {
  const turned = job({
    targetNodeName: "n1",
    lastSyncTime: time(9),
    copies: [copy("n2", time(1)), copy("n1", time(9))],
  });
  const another = job({ targetNodeName: "n3", copies: [copy("n3", time(5)), copy("n2", time(2))] });
  const times = { n1: time(9), n2: time(2), n3: time(5) };
  const ofNodes = Object.entries(times).map(([node, at]) => [node, Date.parse(at)] as const);
  assert.deepEqual(new Map([...copyTimes([turned, another], NOW)].sort()), new Map(ofNodes));
  assert.deepEqual(copyTimes([job({ targetNodeName: "n2", lastSyncTime: time(9) })], NOW), new Map());
});

describe("the data with which a guest would start on a node", () => {
  const storages = [
    { name: "tank", type: "ZFS" },
    { name: "few", type: "ZFS", nodeNames: ["n1", "n2"] },
    { name: "folder", type: "Directory" },
    { name: "nas", type: "Directory", shared: true },
  ];
  const cluster = { spec: { storages } } as unknown as Cluster;
  const copied = Date.parse(time(2));
  /** With one volume on each of these storages, which ran on n1. */
  const times = (on: readonly string[], more: object = {}, status: object = { lastNodeName: "n1" }) => {
    const volumes = on.map((storageName) => ({ name: storageName, storageName, replicate: true, ...more }));
    const known = { volumes: volumes.map(({ name }) => ({ name })), ...status };
    const there = { metadata: { name: "web1" }, spec: { volumes }, status: known } as unknown as Guest;
    return ["n1", "n2", "n3"].map(dataTimesOf(there, cluster, [job({ copies: [copy("n2", time(2))] })], NOW));
  };

  it("is the newest where it ran last, that of a copy elsewhere, and has to be sent to any other node", () => {
    assert.deepEqual(times(["tank"]), [Infinity, copied, 0]);
  });

  it("is the newest everywhere on a shared storage, or without disks so far", () => {
    assert.deepEqual(times(["nas"]), [Infinity, Infinity, Infinity]);
    assert.deepEqual(times(["tank"], {}, { volumes: [] }), [Infinity, Infinity, Infinity]);
  });

  it("is as old as the oldest of its volumes, and only what is replicated has copies", () => {
    assert.deepEqual(times(["nas", "tank"]), [Infinity, copied, 0]);
    assert.deepEqual(times(["folder", "tank"]), [Infinity, 0, 0]);
    assert.deepEqual(times(["tank"], { replicate: false }), [Infinity, 0, 0]);
  });

  it("can't be on a node that lacks one of its storages", () => {
    assert.deepEqual(times(["few", "tank"]), [Infinity, copied, undefined]);
  });
});
