import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { CONF_PATH } from "../../agent/cluster/corosync/config-file.ts";
import { type Quorum, readQuorum } from "../../agent/cluster/corosync/quorum.ts";
import {
  applyWhenSettled,
  makeRing,
  type RingNode,
  ringUnavailable,
  until,
} from "../../agent/cluster/corosync/testing/ring.ts";
import { systemClock } from "../../lib/clock.ts";
import { readForeignCluster } from "./import-conf.ts";
import { renderCorosync } from "./render.ts";

/** As tools for Pacemaker write it, with more than Quorate has a meaning for. */
function theirConf(hosts: number, quorum: string): string {
  const node = (id: number) =>
    `  node {\n    ring0_addr: 10.9.0.${id}\n    ring1_addr: 10.9.1.${id}\n    name: Box-${id}\n    nodeid: ${id * 10}\n  }\n`;
  return `totem {
  version: 2
  cluster_name: Their_Lab
  transport: knet
  crypto_cipher: aes256
  crypto_hash: sha256
  token: 2000
  crypto_model: nss
  knet_compression_model: zlib
  max_messages: 30
  interface {
    linknumber: 1
    knet_link_priority: 7
    knet_transport: udp
  }
}
nodelist {
${Array.from({ length: hosts }, (_, index) => node(hosts - index)).join("")}}
quorum {
  provider: corosync_votequorum
  ${quorum}
}
logging {
  to_logfile: no
  to_stderr: no
  timestamp: on
}
uidgid {
  gid: 65534
}
system {
  sched_rr: no
}
`;
}

const QDEVICE =
  "device {\n    model: net\n    votes: 1\n    net {\n      host: 10.9.0.9\n      algorithm: ffsplit\n    }\n  }";

const ask = ({ host }: RingNode): Promise<Quorum> => readQuorum(host, { timeoutMs: 60_000 });

describe("a ring that others configured is taken over while it runs", { skip: ringUnavailable() }, () => {
  const cases = [
    [2, "two_node: 1"],
    [2, QDEVICE],
    [3, "wait_for_all: 1"],
  ] as const;
  for (const [hosts, votes] of cases) {
    test(`${hosts} hosts with ${votes.split(/\W/)[0]}: no corosync starts again, no membership changes, quorum is never lost`, async () => {
      await using ring = await makeRing({ tokenMilliseconds: 1000 });
      const theirs = theirConf(hosts, votes);
      for (let id = 1; id <= hosts; id += 1) {
        const node = await ring.addNode();
        await node.host.run("hostname", [`Box-${id}`], { timeoutMs: 60_000 });
        await node.configure(theirs);
        node.start();
      }
      const { nodes } = ring;
      const all = () => Promise.all(nodes.map(ask));
      const isWhole = (quorum: Quorum) =>
        quorum.state === "Running" && quorum.quorate && quorum.members.length === hosts;
      await until(
        "all hear each other",
        async () => (await all()).every(isWhole),
        () => nodes[0]?.log() ?? "",
      );
      const ringIds = async () => (await all()).map((quorum) => (quorum.state === "Running" ? quorum.ringId : ""));
      const before = await ringIds();

      const found = readForeignCluster(String(await nodes[0]?.host.readFile(CONF_PATH)));
      assert.deepEqual([found?.obstacles, found?.version], [[], 0]);
      assert.ok(found?.config);
      const conf = renderCorosync(found.config, 1);
      const seen: Quorum[] = [];
      let isDone = false;
      const watching = (async () => {
        while (!isDone) {
          seen.push(...(await all()));
          await systemClock.sleep(50);
        }
      })();
      try {
        for (const { host, id } of nodes) {
          const wanted = { conf, version: 1, nodeId: id * 10, authkey: ring.authkey };
          assert.deepEqual(await applyWhenSettled(host, wanted), { outcome: "Loaded", version: 1 });
        }
        // Longer than corosync needs to take a host for lost.
        await systemClock.sleep(6000);
        await until("more than 20 answers", async () => seen.length > 20);
      } finally {
        isDone = true;
        await watching;
      }
      assert.deepEqual(
        seen.filter((quorum) => !isWhole(quorum)),
        [],
      );
      assert.deepEqual(await ringIds(), before);
      const cmap = await nodes[0]?.host.run("corosync-cmapctl", [], { timeoutMs: 60_000 });
      assert.match(cmap?.stdout ?? "", /^uidgid.config.gid.65534 /m, "whom it let in, it lets in");
      assert.match(cmap?.stdout ?? "", /^runtime.config.totem.max_messages \(u32\) = 30$/m, "its tuning is in force");
      const [quorum] = await all();
      assert.ok(quorum?.state === "Running");
      assert.equal(quorum.votes.needed, 2, "also of two hosts: two_node is gone");
      assert.match(
        cmap?.stdout ?? "",
        /^nodelist.node.0.name \(str\) = box-1$/m,
        "it has the names of the ClusterNodes",
      );
    });
  }

  test("one with udpu is taken over after the manual's change to knet", async () => {
    await using ring = await makeRing({ tokenMilliseconds: 1000 });
    const udpu = theirConf(2, "two_node: 1")
      .replace(/ {2}transport: knet.*?\n\}/s, "  transport: udpu\n}")
      .replaceAll(/ +ring1_addr.*\n/g, "");
    const nodes = [await ring.addNode(), await ring.addNode()];
    const run = async (conf) => {
      for (const node of nodes) await node.configure(conf);
      for (const node of nodes) node.start();
      const isWhole = (quorum) => quorum.state === "Running" && quorum.quorate && quorum.members.length === 2;
      await until("both hear each other", async () => (await Promise.all(nodes.map(ask))).every(isWhole), nodes[0].log);
    };
    await run(udpu);
    assert.match(readForeignCluster(udpu)?.obstacles[0] ?? "", /transport is udpu/);
    for (const node of nodes) await node.kill();
    const knet = udpu.replace("transport: udpu", "transport: knet\n  crypto_cipher: aes256\n  crypto_hash: sha256");
    await run(knet);
    const conf = renderCorosync(readForeignCluster(knet).config, 1);
    for (const { host, id } of nodes) {
      const wanted = { conf, version: 1, nodeId: id * 10, authkey: ring.authkey };
      assert.deepEqual(await applyWhenSettled(host, wanted), { outcome: "Loaded", version: 1 });
    }
  });
});
