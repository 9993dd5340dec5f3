import assert from "node:assert/strict";
import { test } from "node:test";
import { parseNodeMembership, reportWithoutAge, silencesIn } from "../../../crds/index.ts";
import { membershipReport } from "./membership-report.ts";
import { parseQuorum } from "./quorum.ts";
import { QUORATE, WITH_QDEVICE } from "./testing/recorded.ts";

const nodeList = (...ids) => ids.map((nodeId) => ({ nodeId, name: `n${nodeId}` }));
const report = (output: string) => membershipReport({ state: "Running", ...parseQuorum(output) }, { nodeId: 9 });

test("a node reports the members, and QDevice votes only if corosync shows them", () => {
  assert.deepEqual(report(QUORATE), { ringId: "1.9", quorate: true, members: [1, 2, 3], nodeId: 1 });
  const device = { ringId: "1.1a", quorate: true, members: [1, 2], nodeId: 1 };
  assert.deepEqual(report(WITH_QDEVICE), { ...device, qdeviceVotes: 1 });
  assert.deepEqual(parseNodeMembership(JSON.stringify(report(WITH_QDEVICE))), { ...device, qdeviceVotes: 1 });
  const silent = WITH_QDEVICE.replace(/^ +0 +1 .*$/m, "         0          0            Qdevice (votes 1)");
  assert.deepEqual(report(silent), device);
});

test("a node reports no membership when corosync does not answer", () => {
  for (const quorum of [undefined, { state: "Unresponsive", message: "frozen" } as const])
    assert.deepEqual(membershipReport(quorum, { nodeId: 2 }), { ringId: "", quorate: false, members: [], nodeId: 2 });
});

test("a node reports the members' names if all have one, and the age of corosync's answer", () => {
  const quorum = { state: "Running", ...parseQuorum(QUORATE) } as const;
  const named = membershipReport(quorum, { nodeId: 1, nodeNames: nodeList(1, 2, 3), ageMilliseconds: 12.4 });
  assert.deepEqual([named.names, named.absent, named.ageMilliseconds], [["n1", "n2", "n3"], undefined, 12]);
  assert.equal(membershipReport(quorum, { nodeId: 1, nodeNames: nodeList(1, 3) }).names, undefined);
});

test("a node reports the configured nodes that are not members", () => {
  const quorum = { state: "Running", ...parseQuorum(QUORATE) } as const;
  const text = JSON.stringify(membershipReport(quorum, { nodeId: 1, nodeNames: nodeList(1, 2, 3, 4) }));
  assert.deepEqual(parseNodeMembership(text).absent, ["n4"]);
});

test("a node reports by name the peers that have long been unreachable, and that its host pets only while in contact", () => {
  const contact = {
    maxAgeMs: 3500,
    silences: [
      [2, 900],
      [3, 12_345.6],
      [4, 9000],
    ] as [number, number][],
  };
  const quorum = { state: "Running", ...parseQuorum(QUORATE), contact } as const;
  const said = membershipReport(quorum, {
    nodeId: 1,
    nodeNames: nodeList(1, 2, 3),
    ageMilliseconds: 5,
  });
  assert.deepEqual([said.contactMilliseconds, said.silences], [3500, { n3: 12_345 }]);
  const text = JSON.stringify(said);
  assert.deepEqual(parseNodeMembership(text), said);
  assert.deepEqual(silencesIn(text), [12_345]);
  const later = JSON.stringify({ ...said, ageMilliseconds: 9, silences: { n3: 14_000 } });
  assert.equal(reportWithoutAge(later), reportWithoutAge(text), "that is no news");
});
