import assert from "node:assert/strict";
import { test } from "node:test";
import { recalculateQuorum } from "../../agent/cluster/corosync/needed-votes.ts";
import { readQuorum } from "../../agent/cluster/corosync/quorum.ts";
import {
  applyWhenSettled,
  makeRing,
  type RingNode,
  ringUnavailable,
  until,
} from "../../agent/cluster/corosync/testing/ring.ts";
import { renderCorosync } from "./render.ts";

/** The first host has one vote. */
function confOf(version: number, ...others: readonly number[]): string {
  const nodes = [1, ...others].map((votes, index) => {
    const nodeId = index + 1;
    return { name: `n${nodeId}`, nodeId, votes, addresses: [{ link: 0, address: `10.9.0.${nodeId}` }] };
  });
  const times = { tokenMilliseconds: 3000, tokenCoefficientMilliseconds: 125, realtime: false };
  const links = [{ number: 0, priority: 1 }];
  return renderCorosync({ clusterName: "pair", cipher: "aes256", hash: "sha256", ...times, links, nodes }, version);
}

test("the second host gains and loses its vote, whichever host loads that first", {
  skip: ringUnavailable(),
}, async () => {
  await using ring = await makeRing({ tokenMilliseconds: 3000 });
  const nodes = [await ring.addNode(), await ring.addNode()];
  const untilQuorate = async (total: number) => {
    const counts = async ({ host }: RingNode) => {
      const quorum = await readQuorum(host, { timeoutMs: 60_000 });
      await recalculateQuorum(host, quorum);
      return (
        quorum.state === "Running" && quorum.quorate && quorum.members.length === 2 && quorum.votes.total === total
      );
    };
    for (const node of nodes)
      await until(
        `quorum with ${total} votes`,
        () => counts(node),
        () => node.log(),
      );
  };
  for (const node of nodes) {
    await node.configure(confOf(1, 0));
    node.start();
  }
  await untilQuorate(1);
  let version = 1;
  for (const order of [nodes, nodes.toReversed()])
    for (const votes of [1, 0]) {
      version += 1;
      for (const { host, id } of order) {
        const { outcome } = await applyWhenSettled(host, { conf: confOf(version, votes), version, nodeId: id });
        assert.equal(outcome, "Loaded");
      }
      await untilQuorate(1 + votes);
    }
});

test("a host that began a cluster before the last one was ready gets its quorum with the others", {
  skip: ringUnavailable(),
}, async () => {
  await using ring = await makeRing({ tokenMilliseconds: 3000 });
  const [early, second, late] = [await ring.addNode(), await ring.addNode(), await ring.addNode()];
  const ask = ({ host }: RingNode) => readQuorum(host, { timeoutMs: 60_000 });
  const conf = confOf(2, 1, 1);
  await early.configure(confOf(1, 1));
  early.start();
  await until(
    "the early one to run",
    async () => (await ask(early)).state === "Running",
    () => early.log(),
  );
  const restart = async (write: () => Promise<void>) => {
    await early.kill();
    await write();
    early.start();
  };
  assert.equal((await applyWhenSettled(early.host, { conf, version: 2, nodeId: 1, restart })).outcome, "Restarted");
  for (const node of [second, late]) {
    await node.configure(conf);
    node.start();
  }
  const isWhole = () => ask(early).then((quorum) => quorum.state === "Running" && quorum.votes.total === 3);
  await until("all three votes", isWhole, () => early.log());
});
