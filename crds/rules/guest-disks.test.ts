import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest } from "../types.ts";
import { hadDisks, newVolumes, nodeOfDisk, volumesOf } from "./guest-disks.ts";

interface GuestSetup {
  /** Of the spec. */
  readonly volumes?: readonly string[];
  /** In the status. */
  readonly known?: readonly string[];
  readonly annotation?: string;
}

const guest = ({ volumes = ["root", "data"], known, annotation }: GuestSetup): Guest =>
  ({
    metadata: {
      name: "web1",
      ...(annotation === undefined ? {} : { annotations: { "quorate.dev/provisioned": annotation } }),
    },
    spec: { volumes: volumes.map((name) => ({ name })) },
    status: known === undefined ? {} : { volumes: known.map((name) => ({ name })) },
  }) as unknown as Guest;

describe("a volume that never had a disk", () => {
  const cases: readonly [name: string, told: GuestSetup, fresh: readonly string[]][] = [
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

describe("a volume with a source", () => {
  const filled = { name: "old", state: "Filled", nodeName: "n1" };
  const isGiven = (status: object) => {
    const spec = { volumes: [{ name: "root" }, { name: "old", source: { snapshotName: "daily" } }] };
    const of = { metadata: {}, spec, status: { nodeName: "n1", volumes: [{ name: "root" }], ...status } };
    return volumesOf(of as Guest).length === 2;
  };

  it("is no volume of its guest before it is filled on the guest's node", () => {
    for (const volumeSources of [[], [{ ...filled, state: "Failed" }], [{ ...filled, nodeName: "n2" }]])
      assert.equal(isGiven({ volumeSources }), false);
    assert.equal(isGiven({ volumeSources: [filled] }), true);
  });

  it("blocks no failover, and gets no empty disk there, while it is only replicated for a hot-plug", () => {
    const volumes = [{ name: "root" }, { name: "old", unused: true }];
    assert.equal(isGiven({ volumeSources: [filled], volumes }), true);
    assert.equal(isGiven({ nodeName: "n2", volumeSources: [filled], volumes }), false);
  });

  it("is a volume like any other once the guest has had it", () => {
    assert.equal(isGiven({ nodeName: "n2", volumeSources: [filled], volumes: [{ name: "old" }] }), true);
  });
});
