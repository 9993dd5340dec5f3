import assert from "node:assert/strict";
import { test } from "node:test";
import { BEAT_ANNOTATION, MEMBERSHIP_ANNOTATION, nodeLeaseName } from "../../../crds/index.ts";
import { OthersQuorum } from "./others-quorum.ts";

async function isReplacedWithin10Seconds(conf) {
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
    caches: { cluster: () => ({ spec: { links: [{}] } }), corosyncConfig: () => ({ data: { "corosync.conf": conf } }) },
    answers: () => true,
  });
  for (; now < 10_000; now += 500) if (await others.continuesWithoutThisHost(false)) return true;
  return false;
}

test("only an undeclared link in a valid corosync.conf extends the wait for quorum", async () => {
  const withLink = (number) => `totem {\ninterface {\nlinknumber: ${number}\nknet_link_priority: 1\n}\n}\n`;
  const confs = [withLink(1), withLink(0), "totem {\n", undefined];
  assert.deepEqual(await Promise.all(confs.map(isReplacedWithin10Seconds)), [false, true, true, true]);
});
