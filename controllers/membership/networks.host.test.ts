import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { readStatus } from "../../agent/cluster/corosync/status.ts";
import {
  makeRing,
  type Ring,
  type RingNode,
  ringUnavailable,
  until,
} from "../../agent/cluster/corosync/testing/ring.ts";
import type { CorosyncConfig } from "./corosync-config.ts";
import { renderCorosync } from "./render.ts";

const TIMEOUT_MS = 60_000;
const IDS = [1, 2, 3];

/** Real corosyncs with rendered configurations, on the kinds of networks that links may be. */
describe("three hosts form a ring", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  before(async () => {
    ring = await makeRing({ tokenMilliseconds: 1000 });
    for (const _ of IDS) await ring.addNode();
  });
  after(async () => ring?.[Symbol.asyncDispose]());

  const ip = (node: RingNode, command: string) => node.host.run("ip", command.split(" "), { timeoutMs: TIMEOUT_MS });

  /** @param links for each link the address of a host, by its id */
  async function forms(...links: readonly ((id: number) => string)[]): Promise<void> {
    const config: CorosyncConfig = {
      clusterName: "lab",
      cipher: "aes256",
      hash: "sha256",
      tokenMilliseconds: 1000,
      tokenCoefficientMilliseconds: 125,
      realtime: false,
      links: links.map((_, number) => ({ number, priority: 1 })),
      nodes: IDS.map((nodeId) => ({
        name: `n${nodeId}`,
        nodeId,
        votes: 1,
        addresses: links.map((addressOf, link) => ({ link, address: addressOf(nodeId) })),
      })),
    };
    for (const node of ring.nodes) {
      await node.configure(renderCorosync(config, 1));
      node.start();
    }
    const wanted = `3 members, ${links.map((addressOf) => `${addressOf(2)} 11`).join(", ")}`;
    let is = "";
    const poll = async () => {
      const second = ring.nodes[1];
      assert.ok(second);
      const { quorum, running } = await readStatus(second.host, { timeoutMs: TIMEOUT_MS });
      const up = running?.links.map(
        ({ address, peers }) => `${address} ${peers.map(({ connected }) => Number(connected)).join("")}`,
      );
      is = `${quorum.state === "Running" ? quorum.members.length : 0} members, ${up?.join(", ")}`;
      return is === wanted;
    };
    try {
      await until(wanted, poll, () => `${is}\n${ring.nodes[1]?.log()}`);
    } finally {
      for (const node of ring.nodes) await node.kill();
    }
  }

  test("over IPv6, and over a link of each version", async () => {
    for (const node of ring.nodes)
      for (const l of [0, 1]) await ip(node, `address add fd00:9:${l + 1}::${node.id}/64 dev eth${l} nodad`);
    await forms(
      (id) => `fd00:9:1::${id}`,
      (id) => `fd00:9:2::${id}`,
    );
    await forms(
      (id) => `10.9.0.${id}`,
      (id) => `fd00:9:2::${id}`,
    );
  });

  test("over one link, and over eight", async () => {
    for (const node of ring.nodes)
      for (let l = 0; l < 8; l += 1) await ip(node, `address add 10.20.${l}.${node.id}/24 dev eth${l % 2}`);
    const eight = Array.from({ length: 8 }, (_, l) => (id: number) => `10.20.${l}.${id}`);
    await forms(...eight.slice(0, 1));
    await forms(...eight);
  });

  test("over a mesh of cables, where each host has an address in another network and a route to each other one", async () => {
    const addresses = ["198.51.100.1", "203.0.113.2", "198.51.100.130"];
    const addressOf = (id: number) => addresses[id - 1] ?? "";
    for (const node of ring.nodes) await ip(node, `address add ${addressOf(node.id)}/32 dev lo`);
    for (const one of ring.nodes) {
      for (const other of ring.nodes.slice(one.id)) {
        await ip(one, `link add to${other.id} type veth peer name to${one.id} netns ${other.pid}`);
        for (const [from, to] of [
          [one, other],
          [other, one],
        ] as const) {
          await ip(from, `link set to${to.id} up`);
          await ip(from, `route add ${addressOf(to.id)} dev to${to.id} src ${addressOf(from.id)}`);
        }
      }
    }
    await forms((id) => `10.9.0.${id}`, addressOf);
    await forms(addressOf);
  });
});
