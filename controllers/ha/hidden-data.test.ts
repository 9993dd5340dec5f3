import assert from "node:assert/strict";
import { test } from "node:test";
import { limitByHiddenData } from "./hidden-data.ts";

const volumes = [{ name: "root", storageName: "tank", replicate: true }];
const status = { vmid: 100, lastNodeName: "n1", volumes };
const dataTime = "2026-01-01T00:00:00Z";
const [within, including] = [{ sessionId: "s" }, { includedSessionIds: ["s"] }];

function limit(third, sources) {
  const data = {
    n2: { is: "NoStorage", volume: { name: "new" } },
    n3: { is: "Older", rank: 20, time: 5, chosen: { run: 1, sequence: 20, dataTime }, ...third },
    n4: { is: "Older", rank: 1, time: 5, chosen: { run: 1, sequence: 1 } },
  };
  const all = { cluster: { spec: {} }, inventories: [], ...sources };
  return limitByHiddenData({ metadata: {}, spec: { volumes }, status }, data, all)?.oldestData;
}

test("older data need consent while the newest complete run is unusable", () => {
  const storages = [{ name: "tank", state: "Available" }];
  const on = (disk) => {
    const disks = [{ vmid: 100, volume: "root", storageName: "tank", role: "Copy", run: 1, sequence: 30, ...disk }];
    return limit({}, { inventories: [{ metadata: { name: "n2" }, status: { disks, storages } }] });
  };
  assert.deepEqual([{}, { sequence: 20 }, { sequence: 1 }].map(on), [Infinity, 5, undefined]);
  assert.deepEqual([{ role: "Incomplete" }, { volume: "removed" }].map(on), [undefined, undefined]);
});

test("older data need consent if another volume makes intact synchronous writes unusable", () => {
  const disks = [
    {
      vmid: 100,
      volume: "root",
      storageName: "tank",
      role: "Copy",
      run: 1,
      sequence: 10,
      dataTime,
      ...within,
      ...including,
    },
  ];
  const on = (state) => ({
    inventories: [{ metadata: { name: "n2" }, status: { disks, storages: [{ name: "tank", state }] } }],
  });
  for (const older of [within, {}]) assert.equal(limit(older, on("Available")), Infinity);
  for (const newer of [including, { includedSessionIds: ["later"] }]) assert.equal(limit(newer, on("Available")), 5);
  assert.equal(limit(within, on("Suspended")), undefined);
});
