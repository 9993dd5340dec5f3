import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { newVolume } from "./volume.ts";

const storages = [
  { name: "tank", type: "ZFS" },
  { name: "plain", type: "Directory" },
  { name: "far", type: "ZFS", nodeNames: ["n2"] },
];
const root = { name: "root", storageName: "tank", size: "8Gi", replicate: true };
const machine = { machine: {}, volumes: [{ ...root, bus: "SCSI" }] };
const container = { container: {}, volumes: [root, { ...root, name: "data", mountPath: "/srv" }] };
const source = { snapshotName: "daily", volumeName: "root" };

function volumeOf(spec: object, flags = {}, offer = {}, status = {}) {
  const guest = {
    metadata: { name: "web1", namespace: "lab" },
    spec,
    status: { nodeName: "n1", volumes: [root, { name: "restored-root" }], ...status },
  };
  return newVolume(guest, storages, { what: 'GuestSnapshot "daily"', source, volume: "root", spec, ...offer }, flags);
}

describe("an attached volume", () => {
  it("has a name that the guest never had, and the bus of its first disk or a mount path", () => {
    const common = { ...root, name: "restored-root-2", source };
    assert.deepEqual(volumeOf(machine), { ...common, bus: "SCSI", readOnly: true });
    assert.deepEqual(volumeOf(container), { ...common, mountPath: "/mnt/restored-root-2" });
  });

  const refusals = [
    [[machine, { volumeName: "restored-root" }], /has or had a volume "restored-root"; choose another --volume-name/],
    [[machine, { storage: "far" }], /n1 has no storage "far" .*--storage: tank, plain$/],
    [[container, { storage: "plain" }], /no storage "plain" .*--storage: tank$/],
    [[machine, { mountPath: "/mnt" }], /is a machine, .*omit --mount-path/],
    [[container, { mountPath: "/srv" }], /has volume "data" at \/srv; choose another/],
    [[machine, {}, { spec: container }], /is of a container, and Guest "web1" is a machine; attach it to a container/],
    [[{ service: {} }], /is a service; choose a machine or a container/],
    [[{ machine: {} }], /has no volume, and would boot from this one/],
    [[machine, {}, { nodeNames: ["n2"] }], /is on n1, and .* is available on n2; .*migrate web1 n2 -n lab/],
    [[machine, {}, {}, { nodeName: undefined }], /has no node yet/],
  ] as const;
  for (const [given, message] of refusals)
    it(`is refused: ${message.source}`, () => assert.throws(() => volumeOf(...given), message));
});
