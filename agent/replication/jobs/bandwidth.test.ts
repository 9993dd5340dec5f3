import assert from "node:assert/strict";
import { test } from "node:test";
import type { Cluster, ClusterNode } from "../../../crds/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import type { Limit } from "../../peer/index.ts";
import { Bandwidth } from "./bandwidth.ts";

const PIECE = 50_000;
const nodes = [{ status: { links: [{ number: 5, address: "10.6.5.2" }] } }] as ClusterNode[];

function hostWith(links: object[], replication: { hostBandwidth?: string } = {}) {
  const clock = new ManualClock();
  const cluster = { spec: { links, replication } } as Cluster;
  const bandwidth = new Bandwidth({ cluster: () => cluster, nodes: () => nodes }, clock);
  /** The megabytes a second of each, when all send at once for ten seconds. */
  const rates = async (...limits: (Limit | undefined)[]) => {
    const endMs = clock.elapsedMs() + 10_000;
    const streams = limits.map(async (limit = assert.fail("no limit")) => {
      let bytes = 0;
      for (; clock.elapsedMs() < endMs; bytes += PIECE) await limit.take(PIECE);
      return Math.round(bytes / 1e6) / 10;
    });
    await clock.advance(11_000);
    return Promise.all(streams);
  };
  return { bandwidth, rates };
}

test("the streams of a link share its limit, in each direction for itself", async () => {
  const { bandwidth, rates } = hostWith([
    { network: "10.6.0.0/24", transferBandwidth: "2M" },
    { network: "10.6.1.0/24", transferBandwidth: "2M" },
    { network: "10.6.2.0/24" },
  ]);
  const sent = ["10.6.0.2", "10.6.0.3", "10.6.1.2"].map((address) => bandwidth.sendingTo(address));
  const received = ["10.6.0.1", "10.6.0.1"].map((address) => bandwidth.receivingAt(address));
  assert.deepEqual(await rates(...sent, ...received), [1, 1, 2, 1, 1]);
  assert.equal(bandwidth.sendingTo("10.6.2.2") ?? bandwidth.sendingTo("10.9.0.2"), undefined);
});

test("a link without a network is known by the addresses of its nodes", async () => {
  const { bandwidth, rates } = hostWith([{ number: 0 }, { number: 5, transferBandwidth: "1M" }]);
  assert.deepEqual(await rates(bandwidth.sendingTo("10.6.5.2")), [1]);
});

test("the host's limit is for all that it sends, beside that of a link, and can be changed", async () => {
  const replication = { hostBandwidth: "3M" };
  const { bandwidth, rates } = hostWith([{ network: "10.6.0.0/24", transferBandwidth: "1M" }], replication);
  assert.deepEqual(await rates(bandwidth.sendingTo("10.6.0.2"), bandwidth.sendingTo("10.9.0.2")), [1, 2]);
  assert.equal(bandwidth.receivingAt("10.9.0.1"), undefined);
  replication.hostBandwidth = "500k";
  assert.deepEqual(await rates(bandwidth.sendingTo("10.6.0.2")), [0.5]);
});
