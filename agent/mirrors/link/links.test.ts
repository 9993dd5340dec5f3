import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { systemClock as clock } from "../../../lib/clock.ts";
import { processLog } from "../../../lib/log.ts";
import { messageIn, type TlsIdentity } from "../../peer/index.ts";
import { until } from "../../storage/drivers/testing/index.ts";
import { siteIdentity } from "../testing/index.ts";
import { Links } from "./links.ts";
import { trustOf } from "./trust.ts";

const log = Object.assign(processLog("test"), { level: "silent" });

/** An agent that answers with the name of the asking peer, and echoes the first message of a sender. */
async function agent(t: TestContext, node: string) {
  const links = new Links({
    clock,
    log,
    port: 0,
    onChange: () => {},
    answer: async ({ peer }) => peer,
    receive: async ({ connection }) => connection.send(messageIn(await connection.reader.next(60_000))),
  });
  t.after(() => links.close());
  const identity = await siteIdentity(node);
  const keep = (peers: Record<string, readonly TlsIdentity[]>, ...dialled: Links[]) => {
    const addresses = dialled.map(({ port }) => `127.0.0.1:${port}`);
    const listed = Object.entries(peers).map(([name, roots]) => ({
      name,
      trustRoots: roots.map(({ ca }) => ca),
      addresses,
    }));
    return links.keep(identity, listed, dialled.length === 0 ? ["127.0.0.1"] : []);
  };
  return { links, identity, keep };
}

it("volumes go both ways where only one side dials, and a revoked root ends open connections", async (t) => {
  const [east, west, third] = await Promise.all([agent(t, "e1"), agent(t, "w1"), siteIdentity("w1")]);
  await east.keep({ third: [third], west: [west.identity] });
  await west.keep({ east: [east.identity] }, east.links);
  await until("both ends", () => east.links.of("west").length + west.links.of("east").length === 2);
  assert.equal(await west.links.of("east")[0]?.ask("who"), "west");
  for (const open of [() => east.links.open("west", "w1", undefined), () => west.links.open("east", "e1", undefined)]) {
    const connection = await open();
    await connection.send("volume");
    assert.equal(messageIn(await connection.reader.next(60_000)), "volume");
    connection.destroy();
  }
  await assert.rejects(east.links.open("third", "w1", undefined), { reason: "NetworkUnreachable" });

  const [link, sending] = [east.links.of("west")[0], await east.links.open("west", "w1", undefined)];
  await east.keep({ west: [await siteIdentity("w1"), west.identity] });
  assert.equal(await link?.ask("who"), "east");
  await east.keep({ west: [] });
  await assert.rejects(sending.reader.next(60_000), { reason: "ConnectionLost" });
  await until("the refusal", () => west.links.failureOf("east")?.reason === "PeerNotTrusted");
  assert.deepEqual(east.links.of("west"), []);
});

it("a run waits for a link that is about to come up", async (t) => {
  const [east, west] = await Promise.all([agent(t, "e1"), agent(t, "w1")]);
  await east.keep({ west: [west.identity] });
  t.mock.method(clock, "elapsedMs", () => 0);
  const opening = west.links.open("east", "e1", undefined);
  await west.keep({ east: [east.identity] }, east.links);
  const connection = await opening;
  await connection.send("volume");
  assert.equal(messageIn(await connection.reader.next(60_000)), "volume");
  connection.destroy();
});

it("an agent rejects a host whose certificate is from an untrusted CA", async (t) => {
  const [east, west, other] = await Promise.all([agent(t, "n1"), agent(t, "n1"), siteIdentity("n1")]);
  await east.keep({ west: [west.identity] });
  await west.keep({ east: [other] }, east.links);
  await until("the refusal", () => west.links.failureOf("east")?.reason === "PeerNotTrusted");
  assert.deepEqual([east.links.of("west"), west.links.of("east")], [[], []]);
});

it("a trust root must be the CA of exactly one other cluster", async () => {
  const [own, shared] = await Promise.all([siteIdentity("n1"), siteIdentity("n1")]);
  const roots = { a: shared.ca, b: shared.ca, self: own.ca, leaf: shared.cert, text: "-----BEGIN CERTIFICATE-----" };
  const peers = Object.entries(roots).map(([name, root]) => ({ name, trustRoots: [root], addresses: [] }));
  const trust = trustOf(peers, own.ca);
  assert.deepEqual([trust.roots, [...trust.problems.keys()].sort()], [[], Object.keys(roots).sort()]);
});
