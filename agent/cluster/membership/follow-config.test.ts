import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { systemClock } from "../../../lib/clock.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { AUTHKEY_PATH, CONF_PATH, startCorosync } from "../corosync/index.ts";
import { QUORATE, sampleConf } from "../corosync/testing/recorded.ts";
import { type FollowInput, followConfig } from "./follow-config.ts";

const AUTHKEY = Buffer.alloc(256, 7);
const settled = {
  published: { conf: sampleConf(4), version: 4, admitted: true, overrideActive: false },
  authkey: AUTHKEY,
  nodeId: 1,
  quorum: {
    state: "Running",
    nodeId: 1,
    ringId: "1.4",
    quorate: true,
    members: [{ nodeId: 1, votes: 1 }],
    votes: { expected: 1, highestExpected: 1, total: 1, needed: 1 },
    flags: ["Quorate"],
  },
  running: { configVersion: 4, configuredNodes: [1], links: [] },
  leave: false,
  replacesForeign: false,
} satisfies FollowInput;

/** @returns the programs that were started */
async function follow(
  change: Partial<FollowInput>,
  onDisk: { conf?: string; key?: Buffer; isOurs?: boolean } = {},
): Promise<string[]> {
  using host = new FakeHost();
  host.on([], "");
  if (onDisk.isOurs !== false) await startCorosync(host);
  const before = host.commands.length;
  await host.writeFileAtomic(CONF_PATH, onDisk.conf ?? settled.published.conf, { mode: 0o644 });
  await host.writeFileAtomic(AUTHKEY_PATH, onDisk.key ?? AUTHKEY, { mode: 0o400 });
  await followConfig(host, { ...settled, ...change }, systemClock, pino({ level: "silent" }));
  return host.commands.slice(before);
}

test("a host that runs the published configuration needs no command to confirm it", async () => {
  assert.deepEqual(await follow({}), []);
});

test("a failed load names its reason only if it was refused", async () => {
  using host = new FakeHost();
  host.on([], "");
  host.on(["corosync-quorumtool"], QUORATE);
  host.on(["uname", "-n"], "n1\n");
  host.on(["corosync-cfgtool", "-R"], { exitCode: 7 });
  await startCorosync(host);
  await host.writeFileAtomic(CONF_PATH, settled.published.conf, { mode: 0o644 });
  await host.writeFileAtomic(AUTHKEY_PATH, AUTHKEY, { mode: 0o400 });
  const published = { ...settled.published, conf: sampleConf(5), version: 5 };
  const load = async (authkey: Buffer) => {
    const result = await followConfig(host, { ...settled, published, authkey }, systemClock, pino({ level: "silent" }));
    return `${result?.outcome} ${result?.message}`;
  };
  assert.match(await load(AUTHKEY), /^Restored corosync did not take config_version 5/);
  assert.match(await load(Buffer.alloc(256, 8)), /^Refused AuthKeyInUse: /);
});

test("corosync is queried if any part of its state differs or is unknown", async () => {
  const asked = (commands: string[]) => commands.includes("corosync-quorumtool -s -i");
  for (const change of [
    { running: undefined },
    { running: { ...settled.running, configVersion: 3 } },
    { running: { ...settled.running, configuredNodes: [2] } },
    { quorum: { ...settled.quorum, nodeId: 2 } },
    { published: { ...settled.published, conf: sampleConf(5), version: 5 } },
  ])
    assert.ok(asked(await follow(change)), JSON.stringify(change));
  for (const onDisk of [{ conf: sampleConf(3) }, { key: Buffer.alloc(256, 8) }])
    assert.ok(asked(await follow({}, onDisk)));
});

test("corosync recounts votes where it needs more than the majority of the votes that all members expect", async () => {
  const votes = (expected: number, highestExpected: number, needed: number) =>
    follow({ quorum: { ...settled.quorum, votes: { expected, highestExpected, total: 2, needed } } });
  assert.deepEqual(await votes(3, 3, 3), ["corosync-quorumtool -e 3"]);
  for (const inOrder of [votes(3, 3, 2), votes(4, 4, 3), votes(3, 4, 3), votes(2, 2, 1), votes(1, 1, 2)])
    assert.deepEqual(await inOrder, []);
});

test("deleting a ClusterNode removes nothing from a host in a foreign cluster", async () => {
  const foreign = "totem {\n  version: 2\n  cluster_name: theirs\n}\n";
  assert.deepEqual(await follow({ leave: true }, { conf: foreign }), []);
  assert.ok((await follow({ leave: true })).some((command) => command.includes("stop corosync.service")));
});

test("a corosync that Quorate did not start is managed like its own", async () => {
  assert.deepEqual(
    await follow({}, { isOurs: false }),
    ["daemon-reload", "enable corosync.service", "start corosync.service"].map(
      (words) => `systemctl --no-ask-password ${words}`,
    ),
  );
});

test("a key rotation postpones a new corosync.conf, except for the links of a host without quorum", async () => {
  const key = { fingerprint: "new", revision: 2, replaces: "old" };
  const isTried = async (conf: string, quorate: boolean) => {
    const published = { ...settled.published, conf, version: 5, key };
    return (await follow({ published, quorum: { ...settled.quorum, quorate } })).length > 0;
  };
  const moved = sampleConf(5).replaceAll("ring0", "ring7");
  assert.deepEqual(
    [await isTried(sampleConf(5), false), await isTried(moved, true), await isTried(moved, false)],
    [false, false, true],
  );
});
