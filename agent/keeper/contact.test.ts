import assert from "node:assert/strict";
import { test } from "node:test";
import { type Contacts, hasQuorumContact, silences, updateContacts } from "./contact.ts";
import type { LinkTraffic, QuorumState } from "./corosync-library/index.ts";

const [SECOND, WITHIN] = [1000, 1000];

/** Readings of the counters of one link to each of n2, n3, …, one a second; each reading takes 10 ms. */
function heard(...readings: readonly (readonly [answered: number, heard: number])[][]): Contacts | undefined {
  let contacts: Contacts | undefined;
  for (const [second, counts] of readings.entries()) {
    const links = counts.map(([answered, pings], index) => ({ nodeId: index + 2, link: 0, answered, heard: pings }));
    const traffic: LinkTraffic = { links, answeredWithinMs: WITHIN };
    contacts = updateContacts(contacts, { askedAtMs: second * SECOND, answeredAtMs: second * SECOND + 10, traffic });
  }
  return contacts;
}

const word = (votes: readonly number[], change: Partial<QuorumState> = {}): QuorumState => {
  const total = votes.reduce((sum, each) => sum + each, 0);
  return {
    nodeId: 1,
    ringId: "1.1",
    quorate: true,
    members: votes.map((each, index) => ({ nodeId: index + 1, votes: each })),
    votes: { expected: total, highestExpected: total, total, needed: Math.floor(total / 2) + 1 },
    flags: ["Quorate"],
    ...change,
  };
};

test("an answer shows that the peer received a ping that is at most the time-out older than the reading before", () => {
  const contacts = heard([[5, 5]], [[5, 5]], [[6, 6]]);
  assert.ok(hasQuorumContact(contacts, word([1, 1]), 1 * SECOND - WITHIN));
  assert.ok(!hasQuorumContact(contacts, word([1, 1]), 1 * SECOND - WITHIN + 1));
});

test("ignores counts from before the first reading, and counters that were reset", () => {
  assert.ok(!hasQuorumContact(heard([[1000, 1000]]), word([1, 1]), -1e9));
  assert.ok(!hasQuorumContact(heard([[1000, 1000]], [[3, 3]]), word([1, 1]), -1e9));
  assert.ok(hasQuorumContact(heard([[1000, 1000]], [[3, 3]], [[4, 4]]), word([1, 1]), 0));
  assert.ok(!hasQuorumContact(undefined, word([1, 1]), -1e9));
});

test("members with as many votes as the quorum needs must reach this host", () => {
  const one = heard(
    [
      [1, 1],
      [1, 1],
    ],
    [
      [2, 1],
      [1, 1],
    ],
  );
  assert.ok(hasQuorumContact(one, word([1, 1, 1]), -WITHIN), "2 of 3");
  assert.ok(!hasQuorumContact(one, word([1, 1, 3]), -WITHIN), "2 of 5");
  assert.ok(!hasQuorumContact(one, word([1, 1, 1, 1, 1]), -WITHIN), "2 of 5 nodes");
});

test("a quorum device counts as corosync has it, and where corosync takes less than it needs, all members must reach this host", () => {
  const votes = { expected: 3, highestExpected: 3, total: 2, needed: 2 };
  assert.ok(hasQuorumContact(undefined, word([1], { qdeviceVotes: 1, votes }), 0));
  assert.ok(!hasQuorumContact(undefined, word([1], { qdeviceVotes: 0, votes }), 0));
  assert.ok(
    hasQuorumContact(undefined, word([1], { votes: { ...votes, total: 1 } }), 0),
    "alone, by order or by two_node",
  );
});

test("a peer is silent since the reading that showed its last ping, up to the last one", () => {
  const readings = [1, 2, 2, 2, 2].map((count): [number, number][] => [[1, count]]);
  assert.deepEqual(silences(heard(...readings) as Contacts), [[2, 4 * SECOND - (SECOND + 10)]]);
  assert.deepEqual(silences(heard([[1, 7]]) as Contacts), [[2, 0]], "nothing is known of the time before");
  assert.deepEqual(
    silences(heard([[1, 7]], [[1, 7]], [[1, 2]]) as Contacts),
    [[2, 0]],
    "set back: a ping may have come",
  );
});
