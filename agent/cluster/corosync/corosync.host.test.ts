import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { processLog } from "../../../lib/log.ts";
import { BACKUP_PATH, CONF_PATH } from "./config-file.ts";
import { type Quorum, readQuorum } from "./quorum.ts";
import { QuorumWatch } from "./quorum-watch.ts";
import { readStatus } from "./status.ts";
import { applyWhenSettled, makeRing, type Ring, type RingNode, ringUnavailable, until } from "./testing/ring.ts";

const TIMEOUT_MS = 60_000;

const ask = (node: RingNode): Promise<Quorum> => readQuorum(node.host, { timeoutMs: TIMEOUT_MS });

async function untilVotes(total: number, ...nodes: RingNode[]): Promise<number> {
  let last = "";
  const everywhere = async () => {
    const answers = await Promise.all(nodes.map(ask));
    last = JSON.stringify(answers);
    return answers.every((quorum) => quorum.state === "Running" && quorum.quorate && quorum.votes.total === total);
  };
  return until(
    `${total} votes on ${nodes.map(({ id }) => `n${id}`).join(", ")}`,
    everywhere,
    () => `${last}\n${nodes[0]?.log()}`,
  );
}

/** @param wanted for each node and each of its links, the ids of the peers that it reports as unreachable */
async function untilUnreached(nodes: readonly RingNode[], wanted: number[][][]): Promise<void> {
  const unreached = async ({ host }: RingNode) => {
    const { running } = await readStatus(host, { timeoutMs: TIMEOUT_MS });
    return running?.links.map(({ peers }) => peers.flatMap(({ nodeId, connected }) => (connected ? [] : [nodeId])));
  };
  let seen = "";
  const isSeen = async () => {
    seen = JSON.stringify(await Promise.all(nodes.map(unreached)));
    return seen === JSON.stringify(wanted);
  };
  await until(`the unreachable peers ${JSON.stringify(wanted)}`, isSeen, () => seen);
}

/** The tests share one ring and depend on their order. */
describe("a ring of real corosyncs", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let n1: RingNode;
  let n2: RingNode;
  let n3: RingNode;

  before(async () => {
    ring = await makeRing({ tokenMilliseconds: 1000 });
    n1 = await ring.addNode();
    n2 = await ring.addNode();
    n3 = await ring.addNode();
  });
  after(async () => ring?.[Symbol.asyncDispose]());

  const silentLog = () => {
    const log = processLog("test");
    log.level = "silent";
    return log;
  };

  test("a first configuration is written to hosts without one, and they form a ring", async () => {
    assert.equal((await ask(n1)).state, "Stopped");
    for (const node of ring.nodes) {
      const wanted = { conf: ring.config(1, [1, 2, 3]), version: 1, nodeId: node.id, authkey: ring.authkey };
      assert.deepEqual(await applyWhenSettled(node.host, wanted), { outcome: "Written", version: 1 });
      node.start();
    }
    await untilVotes(3, n1, n2, n3);
  });

  test("its status: quorum, members, versions, links with their peers", async () => {
    // The ring forms as soon as one link is up.
    await untilUnreached([n1], [[[], []]]);
    const { quorum, version, running } = await readStatus(n1.host, { timeoutMs: TIMEOUT_MS });
    assert.ok(quorum.state === "Running");
    assert.equal(quorum.nodeId, 1);
    assert.deepEqual(
      quorum.members.map(({ nodeId }) => nodeId),
      [1, 2, 3],
    );
    assert.deepEqual(quorum.votes, { expected: 3, highestExpected: 3, total: 3, needed: 2 });
    assert.deepEqual(quorum.flags, ["Quorate"]);
    assert.match(version ?? "", /^3\./);
    assert.ok(running !== undefined);
    assert.equal(running.configVersion, 1);
    assert.equal(running.clusterName, "ring");
    assert.deepEqual(running.configuredNodes, [1, 2, 3]);
    assert.equal(running.tokenMilliseconds, 1125);
    assert.deepEqual(
      running.links.map(({ number, address, peers }) => [
        number,
        address,
        peers.map(({ nodeId, connected }) => [nodeId, connected]),
      ]),
      [0, 1].map((l) => [
        l,
        `10.9.${l}.1`,
        [
          [2, true],
          [3, true],
        ],
      ]),
    );
  });

  test("one of two links down is seen on that link, and quorum is kept", async (t) => {
    t.after(() => n3.link("up"));
    n3.link("down", 0);
    await untilUnreached([n1], [[[3], []]]);
    await untilVotes(3, n1, n2, n3);
    n3.link("up", 0);
    await untilUnreached([n1], [[[], []]]);
  });

  test("a fourth node is added live: the members first, the new node last", async () => {
    const conf = ring.config(2, [1, 2, 3, 4]);
    for (const { host, id } of [n1, n2, n3]) {
      assert.deepEqual(await applyWhenSettled(host, { conf, version: 2, nodeId: id, authkey: ring.authkey }), {
        outcome: "Loaded",
        version: 2,
      });
      assert.deepEqual(await applyWhenSettled(host, { conf, version: 2, nodeId: id, authkey: ring.authkey }), {
        outcome: "Unchanged",
        version: 2,
      });
    }
    const n4 = await ring.addNode();
    await applyWhenSettled(n4.host, { conf, version: 2, nodeId: 4, authkey: ring.authkey });
    n4.start();
    await untilVotes(4, n1, n4);
  });

  test("a configuration that corosync rejects is rolled back, and the ring is unchanged", async () => {
    const before = String(await n1.host.readFile(CONF_PATH));
    const conf = ring.config(3, [1, 2, 3, 4]).replace("    ring1_addr: 10.9.1.4\n", "");
    await assert.rejects(applyWhenSettled(n1.host, { conf, version: 3, nodeId: 1 }), {
      reason: "ConfigNotLoaded",
      message: /did not take config_version 3.*config_version 2 was put back and runs/,
    });
    assert.equal(String(await n1.host.readFile(CONF_PATH)), before);
    assert.equal((await readStatus(n1.host, { timeoutMs: TIMEOUT_MS })).running?.configVersion, 2);
    await untilVotes(4, n1, n2, n3);
  });

  test("a frozen corosync is Unresponsive within the time-out, on the watch too, and nothing is written under it", async (t) => {
    const states: string[] = [];
    const watch = new QuorumWatch({
      ask: async (options) => ({ quorum: await readQuorum(n2.host, options), ageMs: 0 }),
      log: silentLog(),
      timeoutMs: 1000,
      intervalMs: 200,
      onChange: ({ quorum }) => states.push(quorum.state),
    });
    watch.start();
    t.after(() => watch.stop());
    await until("the watch sees it running", async () => states.includes("Running"));
    t.after(() => n2.signal("SIGCONT"));
    n2.signal("SIGSTOP");
    assert.equal((await readQuorum(n2.host, { timeoutMs: 1000 })).state, "Unresponsive");
    await until("the watch sees it frozen", async () => states.at(-1) === "Unresponsive");
    await assert.rejects(applyWhenSettled(n2.host, { conf: ring.config(4, [1, 2, 3, 4]), version: 4, nodeId: 2 }), {
      reason: "NodeNotQuorate",
    });
    assert.equal(
      await n2.host.readFile(BACKUP_PATH).then((backup) => /config_version: 1$/m.test(String(backup))),
      true,
      "the backup is still the one of the last change",
    );
    n2.signal("SIGCONT");
    await until("the watch sees it running again", async () => states.at(-1) === "Running");
    await untilVotes(4, n1, n2);
  });

  test("both sides detect a partition, and the side without quorum changes nothing", async (t) => {
    const reports: boolean[] = [];
    const watch = new QuorumWatch({
      ask: async (options) => ({ quorum: await readQuorum(n3.host, options), ageMs: 0 }),
      log: silentLog(),
      onChange: ({ quorum }) => reports.push(quorum.state === "Running" && quorum.quorate),
    });
    watch.start();
    t.after(() => watch.stop());
    await until("the watch on n3 sees quorum", async () => reports.at(-1) === true);
    t.after(() => n3.link("up"));
    n3.link("down");
    await until("the watch on n3 sees the loss of quorum", async () => reports.at(-1) === false);
    await untilVotes(3, n1, n2);
    const wanted = { conf: ring.config(5, [1, 2, 3, 4]), version: 5, nodeId: 3 };
    await assert.rejects(applyWhenSettled(n3.host, wanted), { reason: "NodeNotQuorate", message: /not quorate/ });
    assert.match(String(await n3.host.readFile(CONF_PATH)), /config_version: 2$/m);
    n3.link("up");
    await until("the watch on n3 sees quorum again", async () => reports.at(-1) === true);
    await untilVotes(4, n1, n2, n3);
  });
});

test("two hosts that cannot reach each other both report it, and the third reaches both", {
  skip: ringUnavailable(),
}, async () => {
  // The ring forms with a short token, because a message that is lost meanwhile delays it by that timeout.
  await using ring = await makeRing({ tokenMilliseconds: 5000 });
  const nodes = [await ring.addNode(), await ring.addNode(), await ring.addNode()];
  for (const node of nodes) {
    await node.configure(ring.config(1, [1, 2, 3]));
    node.start();
  }
  await untilVotes(3, ...nodes);
  // Then the token outlasts the test. Once it is lost, corosync forms one membership after another in this topology,
  // and can leave queries unanswered for as long as that lasts. The links have their own timers.
  // By default, a dropped token would be resent only after a quarter of its timeout.
  const patient = ring.config(2, [1, 2, 3]).replace("token: 5000", "token: 600000\n  token_retransmit: 250");
  for (const node of nodes) await node.configure(patient);
  await until("the long token", async () => {
    const options = { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1] };
    await nodes[0].host.run("corosync-cfgtool", ["-R"], options);
    const read = nodes.map(({ host }) => host.run("corosync-cmapctl", ["-g", "runtime.config.totem.token"], options));
    return (await Promise.all(read)).every(({ stdout }) => / = 60\d{4}$/m.test(stdout));
  });
  const routes = async (verb: "add" | "delete") => {
    for (const l of [0, 1])
      await nodes[0].host.run("ip", ["route", verb, "blackhole", `10.9.${l}.3`], { timeoutMs: TIMEOUT_MS });
  };
  const onBothLinks = (...byNode: number[][]) => byNode.map((ids) => [ids, ids]);
  await untilUnreached(nodes, onBothLinks([], [], []));
  await routes("add");
  await untilUnreached(nodes, onBothLinks([3], [], [1]));
  await routes("delete");
  await untilUnreached(nodes, onBothLinks([], [], []));
  await untilVotes(3, ...nodes);
});
