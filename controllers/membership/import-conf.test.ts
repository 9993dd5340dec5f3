import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { normalize } from "./corosync-config.ts";
import { readForeignCluster } from "./import-conf.ts";
import { parseCorosync } from "./parse-conf.ts";
import { renderCorosync } from "./render.ts";

const THEIRS = `totem {
  version: 2
  cluster_name: web
  config_version: 4
  transport: knet
  crypto_cipher: aes256
  crypto_hash: sha256
  token: 5000
  interface {
    linknumber: 0
    knet_link_priority: 9
  }
}
nodelist {
  node {
    ring0_addr: 192.0.2.2
    name: b
    nodeid: 20
  }
  node {
    ring0_addr: 192.0.2.1
    name: a
    nodeid: 3
    quorum_votes: 2
  }
}
quorum {
  provider: corosync_votequorum
  two_node: 1
}
logging {
  to_logfile: yes
}
`;
const file = (name: string) =>
  readFileSync(new URL(`../../lib/corosync/conf/testdata/${name}.conf`, import.meta.url), "utf8");

test("converts a foreign cluster's configuration, and lists all changes", () => {
  const found = readForeignCluster(THEIRS);
  assert.deepEqual(found?.config, {
    clusterName: "web",
    cipher: "aes256",
    hash: "sha256",
    tokenMilliseconds: 5000,
    tokenCoefficientMilliseconds: 650,
    realtime: true,
    links: [{ number: 0, priority: 9 }],
    nodes: [
      { name: "a", nodeId: 3, votes: 2, addresses: [{ link: 0, address: "192.0.2.1" }] },
      { name: "b", nodeId: 20, votes: 1, addresses: [{ link: 0, address: "192.0.2.2" }] },
    ],
  });
  assert.equal(found.version, 4);
  assert.deepEqual(found.differences, [
    "+ logging.debug: off",
    "- logging.to_logfile: yes",
    "+ logging.to_logfile: no",
    "+ logging.to_stderr: no",
    "+ logging.to_syslog: yes",
    "+ nodelist.node(20).quorum_votes: 1",
    "- quorum.two_node: 1",
    "- totem.config_version: 4",
    "+ totem.config_version: 5",
    "+ totem.interface.0.knet_ping_interval: 300",
    "+ totem.interface.0.knet_ping_precision: 1000000000",
    "+ totem.interface.0.knet_ping_timeout: 1000",
    "+ totem.interface.0.mcastport: 5405",
    "+ totem.link_mode: passive",
    "+ totem.token_coefficient: 650",
  ]);
});

test("its tuning is kept, and read back from the hosts; what fencing depends on is not", () => {
  const theirs = THEIRS.replace("token: 5000", "max_messages: 30\n  consensus: 60000").replace(
    "to_logfile: yes",
    "timestamp: on",
  );
  const { config = assert.fail(), differences = [] } = readForeignCluster(theirs) ?? {};
  assert.deepEqual(config.tuning, { "totem.max_messages": "30", "logging.timestamp": "on" });
  assert.deepEqual(
    differences.filter((line) => /max_messages|timestamp|consensus/.test(line)),
    ["- totem.consensus: 60000"],
  );
  assert.deepEqual(parseCorosync(renderCorosync(normalize(config), 5))?.config, config);
});

test("capitals, underscores, defaults that are spelled out and a QDevice are no obstacle", () => {
  const theirs = THEIRS.replace("name: web", "name: Home_Lab")
    .replace("name: b", "name: Box_Two")
    .replace("token: 5000", "crypto_model: nss")
    .replace("linknumber: 0", "linknumber: 0\n    knet_transport: udp")
    .replace("two_node: 1", "device {\n    model: net\n    net {\n      host: 192.0.2.9\n    }\n  }");
  const { obstacles, config = assert.fail(String(obstacles)), qnetd } = readForeignCluster(theirs) ?? {};
  assert.deepEqual([config.clusterName, config.nodes.at(-1)?.name, qnetd], ["Home_Lab", "box-two", "192.0.2.9"]);
  assert.equal(config.qdevice, undefined);
});

describe("reports what cannot be adopted while it runs, with the remedy", () => {
  const cases: [string, string, RegExp][] = [
    ["transport: knet", "transport: udpu", /transport is udpu.*all hosts must stop corosync/],
    ["crypto_cipher: aes256", "crypto_cipher: none", /not encrypted.*corosync-keygen/],
    ["crypto_hash: sha256", "crypto_hash: sha1", /hash is sha1/],
    ["token: 5000", "keyfile: /etc/key", /authkey/],
    ["token: 5000", "crypto_model: openssl", /totem.crypto_model/],
    ["linknumber: 0", "mcastport: 5505", /link 0 uses port 5505, and not 5405/],
    ["two_node: 1", "auto_tie_breaker: 1", /^auto_tie_breaker gives quorum without a majority.*one after the other/],
    ["two_node: 1", "allow_downscale: 1", /^allow_downscale/],
    ["provider", "supplier", /knows no quorum/],
    ["name: b", "name: A", /^several nodes would be the ClusterNode a/],
    ["name: b", "alias: b", /^node 192.0.2.2 needs the name/],
    ["nodeid: 20", "nodeid: 3232235777", /1 to 9999/],
    ["192.0.2.2", "b.example", /has the name b.example as address/],
    ["name: web", "name: a-name-too-long-for-it", /not a valid name for a Cluster/],
  ];
  for (const [from, to, message] of cases) {
    test(to.split("\n")[0] ?? "", () => {
      assert.ok(THEIRS.includes(from));
      const { obstacles = [], config } = readForeignCluster(THEIRS.replace(from, to)) ?? {};
      assert.equal(config, undefined);
      assert.equal(obstacles.length, 1, obstacles.join("\n"));
      assert.match(obstacles[0] ?? "", message);
    });
  }
});

test("rejects a package's example, a file that corosync refuses, and one without a cluster name", () => {
  for (const name of ["example-of-debian", "refused-word", "no-version-no-name", "empty"])
    assert.equal(readForeignCluster(file(name)), undefined, name);
});
