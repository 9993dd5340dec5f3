import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { applyConfig, CONF_PATH } from "../../agent/corosync/config-file.ts";
import { type Quorum, readQuorum } from "../../agent/corosync/quorum.ts";
import { makeRing, type RingNode, ringUnavailable, until } from "../../agent/corosync/testing/ring.ts";
import { systemClock } from "../../lib/clock.ts";
import { readForeignCluster } from "./import-conf.ts";
import { renderCorosync } from "./render.ts";

/** As tools for Pacemaker write it, with more than Quorate has a meaning for. */
function theirConf(hosts: number): string {
  const node = (id: number) =>
    `  node {\n    ring0_addr: 10.9.0.${id}\n    ring1_addr: 10.9.1.${id}\n    name: n${id}\n    nodeid: ${id * 10}\n  }\n`;
  return `totem {
  version: 2
  cluster_name: theirs
  transport: knet
  crypto_cipher: aes256
  crypto_hash: sha256
  token: 2000
  knet_compression_model: zlib
  max_messages: 30
  interface {
    linknumber: 1
    knet_link_priority: 7
  }
}
nodelist {
${Array.from({ length: hosts }, (_, index) => node(hosts - index)).join("")}}
quorum {
  provider: corosync_votequorum
  ${hosts === 2 ? "two_node" : "wait_for_all"}: 1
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

const ask = ({ host }: RingNode): Promise<Quorum> => readQuorum(host, { timeoutMs: 2000 });

describe("a ring that others configured is taken over while it runs", { skip: ringUnavailable() }, () => {
  for (const hosts of [2, 3]) {
    test(`${hosts} hosts: no corosync starts again, no membership changes, quorum is never lost`, async () => {
      await using ring = await makeRing({ tokenMilliseconds: 1000 });
      const theirs = theirConf(hosts);
      for (let id = 1; id <= hosts; id += 1) {
        const node = await ring.addNode();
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
      for (const { host, id } of nodes) {
        const wanted = { conf, version: 1, nodeId: id * 10, authkey: ring.authkey };
        assert.deepEqual(await applyConfig(host, wanted), { outcome: "Loaded", version: 1 });
      }
      // Longer than corosync needs to take a host for lost.
      await systemClock.sleep(6000);
      isDone = true;
      await watching;
      assert.ok(seen.length > 20, `${seen.length} answers`);
      assert.deepEqual(
        seen.filter((quorum) => !isWhole(quorum)),
        [],
      );
      assert.deepEqual(await ringIds(), before);
      const cmap = await nodes[0]?.host.run("corosync-cmapctl", [], { timeoutMs: 5000 });
      assert.match(cmap?.stdout ?? "", /^uidgid.config.gid.65534 /m, "whom it let in, it lets in");
      assert.match(cmap?.stdout ?? "", /^runtime.config.totem.max_messages \(u32\) = 30$/m, "its tuning is in force");
      const [quorum] = await all();
      assert.ok(quorum?.state === "Running");
      assert.equal(quorum.votes.needed, 2, "also of two hosts: two_node is gone");
    });
  }
});
