import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import { pino } from "pino";
import type { WantedKey } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import { type Quorum, readQuorum } from "../corosync/quorum.ts";
import { readStatus } from "../corosync/status.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "../corosync/testing/ring.ts";
import { followConfig } from "./follow-config.ts";

const IDS = [1, 2, 3];
const timeoutMs = 60_000;

/** The tests share one ring and depend on their order. */
describe("the key of three real corosyncs is rotated", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let key: Buffer;
  let version = 1;
  let revision = 1;

  before(async () => {
    // The default of clusters. A busy machine loses a shorter token, which would make a new ring.
    ring = await makeRing({ tokenMilliseconds: 3000 });
    key = ring.authkey;
    for (const _ of IDS) {
      const node = await ring.addNode();
      await node.configure(ring.config(version, IDS));
      await node.host.writeFileAtomic("/etc/corosync/corosync.conf", ring.config(version, IDS), { mode: 0o644 });
      node.start();
    }
    await untilMembers(3);
  });
  after(async () => ring?.[Symbol.asyncDispose]());

  const ask = (node: RingNode): Promise<Quorum> => readQuorum(node.host, { timeoutMs });
  const untilMembers = (count: number, nodes: readonly RingNode[] = ring.nodes) =>
    until(`${count} members`, async () => {
      const answers = await Promise.all(nodes.map(ask));
      return answers.every((quorum) => quorum.state === "Running" && quorum.quorate && quorum.members.length === count);
    });
  const untilAlone = (node: RingNode) =>
    until(`n${node.id} runs alone`, async () => {
      const quorum = await ask(node);
      return quorum.state === "Running" && !quorum.quorate;
    });

  /** What the agent of the node does each second. */
  async function follow(node: RingNode, authkey: Buffer, wanted: Partial<WantedKey>): Promise<void> {
    const { quorum, running } = await readStatus(node.host, { timeoutMs });
    const published = {
      conf: ring.config(version, IDS),
      version,
      admitted: true,
      overrideActive: false,
      key: { fingerprint: fingerprintOf(authkey), revision, ...wanted },
    };
    const input = { published, authkey, nodeId: node.id, quorum, running, leave: false, replacesForeign: false };
    const load = await followConfig(node.host, input, systemClock, pino({ level: "silent" }));
    assert.equal(load?.outcome, "Loaded", load?.message);
  }

  /**
   * Asks the nodes every 50 ms, for as long as the work takes and a second more.
   * @returns all answers that were not as the first
   */
  async function watched(nodes: readonly RingNode[], work: () => Promise<void>): Promise<string[]> {
    const poll = async (node: RingNode) => {
      const quorum = await ask(node);
      return quorum.state === "Running" ? `${quorum.quorate} ${quorum.ringId}` : quorum.state;
    };
    const others: string[] = [];
    let isOver = false;
    const watches = nodes.map(async (node) => {
      const first = await poll(node);
      while (!isOver) {
        const now = await poll(node);
        if (now !== first) others.push(`n${node.id}: ${first}, then ${now}`);
        await systemClock.sleep(50);
      }
    });
    try {
      await work();
      await systemClock.sleep(1000);
    } finally {
      isOver = true;
      await Promise.all(watches);
    }
    return others;
  }

  /**
   * The two steps of `controllers/membership/rollout-key.ts`.
   * @param restarted its corosync restarts between the steps, so it runs alone with the new key
   */
  async function rotate(nodes: readonly RingNode[], restarted?: RingNode): Promise<void> {
    const next = randomBytes(256);
    revision += 1;
    for (const node of nodes) await follow(node, next, { replaces: fingerprintOf(key) });
    const members = nodes.filter((node) => node !== restarted);
    version += 1;
    if (restarted !== undefined) {
      await restarted.kill();
      restarted.start();
      await untilMembers(members.length, members);
      await untilAlone(restarted);
      // It goes first, because a corosync exits if the first ring that it joins has a newer config_version.
      await follow(restarted, next, { configVersion: version });
    }
    await Promise.all(members.map((node) => follow(node, next, { configVersion: version })));
    key = next;
  }

  test("without a moment without quorum, and without a new ring", async () => {
    assert.deepEqual(await watched(ring.nodes, () => rotate(ring.nodes)), []);
    assert.deepEqual(await watched(ring.nodes, () => rotate(ring.nodes)), []);
    for (const node of ring.nodes) {
      await node.kill();
      node.start();
      // It would be alone if the others had not changed to the key in its file.
      await untilMembers(3);
    }
  });

  test("a corosync that starts between the two steps is back with the second", async () => {
    await rotate(ring.nodes, ring.nodes[2]);
    await untilMembers(3);
  });

  test("a host that was offline meanwhile takes the key when it is back, and costs the others nothing", async () => {
    const [n1, n2, n3] = ring.nodes;
    assert.ok(n1 && n2 && n3);
    await n3.kill();
    await untilMembers(2, [n1, n2]);
    await rotate([n1, n2]);
    n3.start();
    await untilAlone(n3);
    await follow(n3, key, { configVersion: version });
    await untilMembers(3);
  });
});
