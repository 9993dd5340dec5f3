import assert from "node:assert/strict";
import { after, afterEach, before, describe, test } from "node:test";
import { readStatus } from "./status.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "./testing/ring.ts";

const TIMEOUT_MS = 60_000;

/** What the status promises: corosync uses a link again by itself when its address is back. */
describe("a host that loses the addresses of its links", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let n1: RingNode;

  before(async () => {
    ring = await makeRing({ tokenMilliseconds: 1000 });
    for (const _ of [1, 2, 3]) await ring.addNode();
    for (const node of ring.nodes) {
      await node.configure(ring.config(1, [1, 2, 3]));
      node.start();
    }
    const [first] = ring.nodes;
    assert.ok(first);
    n1 = first;
    await untilIs("3 members, links 11 11");
  });
  afterEach(() => address("replace", 0, 1));
  after(async () => ring?.[Symbol.asyncDispose]());

  async function untilIs(wanted: string): Promise<void> {
    let is = "";
    const poll = async () => {
      const { quorum, running } = await readStatus(n1.host, { timeoutMs: TIMEOUT_MS });
      const members = quorum.state === "Running" ? quorum.members.length : 0;
      const links = running?.links.map(({ peers }) => peers.map(({ connected }) => Number(connected)).join(""));
      is = `${members} members, links ${links?.join(" ")}`;
      return is === wanted;
    };
    await until(wanted, poll, () => `${is}\n${n1.log()}`);
  }
  async function address(verb: "add" | "delete" | "replace", ...links: readonly number[]): Promise<void> {
    for (const l of links)
      await n1.host.run("ip", ["address", verb, `10.9.${l}.1/24`, "dev", `eth${l}`], { timeoutMs: TIMEOUT_MS });
  }

  test("continues on the other link, and uses the first again when its address is back", async () => {
    await address("delete", 0);
    await untilIs("3 members, links 00 11");
    await address("add", 0);
    await untilIs("3 members, links 11 11");
  });

  test("joins by itself when they come after the start of corosync, as at a slow boot", async () => {
    await n1.kill();
    await address("delete", 0, 1);
    n1.start();
    await untilIs("1 members, links 00 00");
    await address("add", 0, 1);
    await untilIs("3 members, links 11 11");
  });
});
