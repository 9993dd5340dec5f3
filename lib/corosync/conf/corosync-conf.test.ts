import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { QuorateError } from "../../errors.ts";
import { fc } from "../../testing/properties.ts";
import { type Conf, describeConf, readConf, writeConf } from "./index.ts";
import { someTexts } from "./testing/generated.ts";

const folder = join(import.meta.dirname, "testdata");
const fileText = (name: string) => readFileSync(join(folder, `${name}.conf`), "utf8");
const described = (name: string) => describeConf(readConf(fileText(name)));

function readOrRefused(text: string): Conf | undefined {
  try {
    return readConf(text);
  } catch (error) {
    assert.ok(error instanceof QuorateError && error.reason === "InvalidConfig", String(error));
    assert.match(error.message, /^line [1-9]\d*: /);
    return undefined;
  }
}

// That corosync's own parser says the same of each file is shown by corosync-conf.host.test.ts.
describe("the files of testdata", () => {
  for (const name of readdirSync(folder).map((file) => file.replace(".conf", ""))) {
    test(name, () => {
      const conf = readOrRefused(fileText(name));
      assert.equal(conf === undefined, name.startsWith("refused-"));
      if (conf !== undefined) assert.deepEqual(readConf(writeConf(conf.entries)), conf);
    });
  }
});

test("every parsed file round-trips", async () => {
  let taken = 0;
  await fc.assert(
    fc.property(someTexts, (text) => {
      const conf = readOrRefused(text);
      if (conf === undefined) return;
      taken += 1;
      assert.deepEqual(readConf(writeConf(conf.entries)), conf);
    }),
    { numRuns: 3000 },
  );
  assert.ok(taken > 500, `${taken} were taken`);
});

describe("the summary of a file", () => {
  test("has all cluster settings, and those that Quorate does not interpret", () => {
    assert.deepEqual(described("qdevice-with-heuristics"), {
      clusterName: "halves",
      configVersion: 9,
      transport: "knet",
      linkMode: "passive",
      crypto: { cipher: "aes128", hash: "sha1", keyFile: "/etc/cluster/key" },
      tokenMilliseconds: 3000,
      tokenCoefficientMilliseconds: 650,
      realtime: true,
      links: [{ number: 0, priority: 1, port: 5405 }],
      nodes: [
        { name: "west", nodeId: 1, votes: 1, addresses: [{ link: 0, address: "west.example" }] },
        { name: "east", nodeId: 2, votes: 1, addresses: [{ link: 0, address: "east.example" }] },
      ],
      quorum: {
        provider: "corosync_votequorum",
        twoNode: false,
        waitForAll: false,
        autoTieBreaker: false,
        lastManStanding: false,
      },
      qdevice: {
        model: "net",
        votes: 1,
        host: "judge.example",
        port: 5500,
        algorithm: "lms",
        tieBreaker: "2",
        tls: "on",
        timeoutMilliseconds: 12_000,
        syncTimeoutMilliseconds: 30_000,
      },
      logging: {},
      unknown: {
        "quorum.device.heuristics.exec_ping": "/usr/bin/ping -q -c 1 gateway.example",
        "quorum.device.heuristics.mode": "on",
      },
    });
  });

  test("supports legacy forms: members in the interface, secauth, two_node", () => {
    const { transport, nodes, links } = described("members-in-interface");
    assert.equal(transport, "udpu");
    assert.deepEqual(
      nodes.map(({ addresses }) => addresses),
      ["192.0.2.11", "192.0.2.12", "192.0.2.13"].map((address) => [{ link: 0, address }]),
    );
    assert.deepEqual(links, [{ number: 0, priority: 1, port: 5405, network: "192.0.2.0" }]);
    const { crypto, quorum } = described("no-version-no-name");
    assert.deepEqual(crypto, { cipher: "aes256", hash: "sha256" });
    assert.deepEqual([quorum.twoNode, quorum.waitForAll, quorum.expectedVotes], [true, true, 2]);
  });

  test("merges a repeated section as corosync does", () => {
    const { clusterName, tokenMilliseconds, nodes } = described("repeated-sections");
    assert.deepEqual([clusterName, tokenMilliseconds], ["second", 6000]);
    assert.deepEqual(nodes, [
      { name: "a", nodeId: 1, votes: 3, addresses: [{ link: 0, address: "192.0.2.1" }] },
      { name: "b", nodeId: 2, votes: 1, addresses: [{ link: 0, address: "192.0.2.2" }] },
    ]);
    const { links, unknown } = described("two-rings");
    assert.deepEqual(links, [
      { number: 0, priority: 1, port: 5407, network: "198.51.100.0", multicastAddress: "239.192.1.2" },
    ]);
    assert.deepEqual(unknown, { "totem.interface.ringnumber": "1", "totem.rrp_mode": "passive" });
  });

  test("omits an inline key", () => {
    const shown = described("all-logging");
    assert.equal(shown.crypto.keyInConf, true);
    assert.doesNotMatch(JSON.stringify(shown), /secret/);
    assert.equal(shown.unknown["logging.logger_subsys.TOTEM.debug"], "on", "of two equal ones there, the first");
  });
});
