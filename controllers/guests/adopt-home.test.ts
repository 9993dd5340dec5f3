import assert from "node:assert/strict";
import { test } from "node:test";
import { homeOf } from "./adopt-home.ts";

test("copies of different moments can be chosen, and are described by their common moment", () => {
  const names = ["root", "data"];
  const guest = { metadata: { name: "web1", namespace: "lab" }, spec: { volumes: names.map((name) => ({ name })) } };
  const disks = names.map((volume, i) => ({
    node: "n2",
    what: { vmid: 100, volume, replicaOf: "100-2", run: 3, sequence: 8 - i, dataTime: `0${8 - i}:00` },
  }));
  assert.match(homeOf(guest, [], disks, undefined).problem, /n2 has a copy \(run 3, data of 07:00\).*--node NODE/);
  assert.deepEqual(homeOf(guest, [], disks, "n2"), { node: "n2", run: 4 });
  assert.match(homeOf(guest, [], [disks[0], { ...disks[1], node: "n3" }], "n2").problem, /an incomplete copy/);
});
