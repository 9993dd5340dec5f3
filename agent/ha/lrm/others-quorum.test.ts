import assert from "node:assert/strict";
import { test } from "node:test";
import { BEAT_ANNOTATION, MEMBERSHIP_ANNOTATION, nodeLeaseName, WANTED_KEY } from "../../../crds/index.ts";
import { OthersQuorum } from "./others-quorum.ts";

async function isReplacedWithin10Seconds(data, changedAtMs = 0) {
  let now = 0;
  const report = JSON.stringify({ ringId: "2.5", quorate: true, nodeId: 2, members: [2, 3], names: ["n2", "n3"] });
  const lease = () => ({
    metadata: {
      name: nodeLeaseName("n2"),
      annotations: { [BEAT_ANNOTATION]: `${now}`, [MEMBERSHIP_ANNOTATION]: report },
    },
    spec: { holderIdentity: "n2/boot-1" },
  });
  const others = new OthersQuorum({
    node: "n1",
    clock: { elapsedMs: () => now },
    client: { list: async () => ({ items: [lease()] }) },
    caches: {
      cluster: () => ({ spec: { links: [{}] } }),
      corosyncConfig: () => ({ metadata: {}, data: { version: "1", "corosync.conf": "totem {\n}\n", ...data } }),
      corosyncConfigChangedAtMs: () => changedAtMs,
    },
    answers: () => true,
  });
  for (; now < 10_000; now += 500) if (await others.continuesWithoutThisHost(false)) return true;
  return false;
}

test("an undeclared link in a valid corosync.conf extends the wait for quorum", async () => {
  const withLink = (number) => `totem {\ninterface {\nlinknumber: ${number}\nknet_link_priority: 1\n}\n}\n`;
  const confs = [withLink(1), withLink(0), "totem {\n", undefined];
  const results = confs.map((conf) => isReplacedWithin10Seconds({ "corosync.conf": conf }));
  assert.deepEqual(await Promise.all(results), [false, true, true, true]);
});

test("a key that was just switched extends the wait for quorum", async () => {
  const data = (version, key = '{"configVersion":9}') => ({ version, [WANTED_KEY]: key });
  const results = [[data("9")], [data("9"), -60_000], [data("10")], [data("9", "{")]].map((given) =>
    isReplacedWithin10Seconds(...given),
  );
  assert.deepEqual(await Promise.all(results), [false, true, true, true]);
});
