import assert from "node:assert/strict";
import { test } from "node:test";
import { loadAll } from "js-yaml";
import { planMembership, type View } from "../../controllers/membership/plan.ts";
import type { Cluster, ClusterNode } from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { proposeImport } from "./corosync.ts";

const conf = (change: (text: string) => string = (text) => text) =>
  change(`totem {
  version: 2
  cluster_name: Web
  config_version: 4
  crypto_cipher: aes128
  crypto_hash: sha512
  token: 4000
  max_messages: 30
  consensus: 9000
}
nodelist {
  node {
    name: b.example.org
    nodeid: 20
    ring0_addr: 192.0.2.2
    ring3_addr: fd00::2
  }
  node {
    name: a
    nodeid: 3
    quorum_votes: 2
    ring0_addr: 192.0.2.1
    ring3_addr: fd00::1
  }
}
quorum {
  provider: corosync_votequorum
}
`);
const reports = (texts: Record<string, string>) =>
  Object.entries(texts).map(
    ([name, corosyncConf]) =>
      ({
        metadata: { name, namespace: "web", uid: name },
        spec: {},
        status: { found: { corosyncConf, keyFingerprint: "k" }, corosync: { running: true, configVersion: 4 } },
      }) as unknown as ClusterNode,
  );
const propose = (items: ClusterNode[]) =>
  proposeImport({ list: async () => ({ items }) } as unknown as Parameters<typeof proposeImport>[0], "web");

test("proposes the whole cluster's objects and changes from one host's report", async () => {
  const { manifests, next } = await propose(reports({ a: conf() }));
  assert.match(manifests, /^# Cluster "Web" as a runs it, version 4\./);
  assert.match(manifests, /^# {3}- totem.consensus: 9000$/m);
  assert.doesNotMatch(manifests, /max_messages/, "its tuning stays");
  assert.match(next, /^Nothing is changed\..*kubectl quorate adopt -n web$/);
  const [cluster, ...nodes] = loadAll(manifests) as { kind: string; metadata: object; spec: object }[];
  assert.deepEqual(cluster?.metadata, { name: "web", namespace: "web" });
  assert.deepEqual(cluster?.spec, {
    clusterName: "Web",
    links: [
      { number: 0, priority: 1 },
      { number: 3, priority: 1 },
    ],
    crypto: { cipher: "AES128", hash: "SHA512" },
    tokenMilliseconds: 4000,
  });
  assert.deepEqual(nodes.map(({ spec }) => spec)[1], {
    nodeId: 20,
    votes: 1,
    links: [
      { number: 0, address: "192.0.2.2" },
      { number: 3, address: "fd00::2" },
    ],
  });
});

test("the objects ask for the cluster that runs: after the consent, no further change is rolled out", async () => {
  const found = reports({ a: conf(), "b.example.org": conf() });
  const objects = loadAll((await propose(found)).manifests) as (Cluster | ClusterNode)[];
  const [cluster, ...nodes] = objects.map((object) => withDefaults(object.kind ?? "", object));
  const view = (published: View["published"], version: number): View => ({
    clusters: [
      {
        ...cluster,
        metadata: { ...cluster?.metadata, uid: "c", annotations: { "quorate.dev/adopt": "c" } },
      } as Cluster,
    ],
    nodes: nodes.map((node, index) => {
      const status = { ...found[index]?.status, corosync: { running: true, configVersion: version } };
      return { ...node, metadata: { ...node.metadata, uid: `${index}` }, status } as ClusterNode;
    }),
    guests: [],
    resources: [],
    jobs: [],
    inventories: [],
    published,
    keyFingerprint: "k",
    agents: new Map(
      nodes.map(({ metadata }, index) => {
        const membership = { ringId: "3.8", quorate: true, members: [3, 20], nodeId: index === 0 ? 3 : 20 };
        return [metadata.name, { liveness: { state: "Alive" }, fenced: false, membership }];
      }),
    ),
    resolved: new Map(),
    publishedForMs: 60_000,
    behindForMs: 0,
    agentsForMs: 60_000,
    declaredForMs: 60_000,
    disconnectedPairs: [],
    wallMs: Date.parse("2026-11-21T01:00:00Z"),
  });
  const taken = planMembership(view(undefined, 4)).decision;
  assert.equal(taken.publish?.version, 5, taken.reason);
  const after = planMembership(view(taken.publish, 5)).decision;
  assert.deepEqual([after.step, after.publish], ["Stable", undefined], after.reason);
});

test("reports what cannot be imported, with the remedy", async () => {
  const refused = (texts: Record<string, string>, message: RegExp) =>
    assert.rejects(propose(reports(texts)), ({ message: said }: Error) => message.test(said), String(message));
  await refused({}, /no agent of namespace "web" reports.*apply a ClusterNode/);
  await refused(
    { a: conf((text) => text.replace("aes128", "none")) },
    /cannot be taken over while it runs:\n- its traffic/,
  );
  await refused(
    { a: conf(), b: conf((text) => text.replace("4000", "5000")) },
    /a and b have different configurations/,
  );
});
