import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { API_VERSION, type ClusterNode, type ClusterNodeStatus } from "../../crds/index.ts";
import { fingerprintOf, makeRecipient, sealKey } from "../../lib/corosync/key/index.ts";
import { keyOfMembers, type MembersInput, openedKey, openKeys } from "./key-of-members.ts";
import { renderCorosync } from "./render.ts";
import type { Published } from "./rollout-types.ts";

const node = (n: number, corosync: ClusterNodeStatus["corosync"], corosyncConf?: string): ClusterNode => ({
  apiVersion: API_VERSION,
  kind: "ClusterNode",
  metadata: { name: `n${n}` },
  spec: {} as ClusterNode["spec"],
  status: { corosync: { running: true, ...corosync }, ...(corosyncConf ? { found: { corosyncConf } } : {}) },
});
const has = (...keys: (string | undefined)[]) =>
  keys.map((keyFingerprint, n) => node(n + 1, keyFingerprint === undefined ? {} : { keyFingerprint }));
const published = {
  config: { nodes: [1, 2, 3].map((nodeId) => ({ name: `n${nodeId}`, nodeId })) },
} as unknown as Published;
const quorate = (...members: number[]) =>
  ({ ringId: "1.4", quorate: true, byMajority: true, members: new Set(members), reporters: members.length }) as const;
const ask = (changes: Partial<MembersInput>) =>
  keyOfMembers({
    nodes: has("a", "a", "a"),
    alive: new Set(["n1", "n2", "n3"]),
    clusterName: "lab",
    published,
    agreement: quorate(1, 2, 3),
    ...changes,
  });

describe("the key of the members", () => {
  test("is what more than half of the quorate ring has", () => {
    assert.equal(ask({}), "a");
    assert.equal(ask({ nodes: has("forged", "a", "a") }), "a");
    assert.equal(ask({ nodes: has("a", "b", "c") }), undefined);
    assert.equal(ask({ nodes: has("forged", undefined, undefined) }), undefined, "silence is no consent");
    assert.equal(ask({ nodes: has("a", "a", "a"), alive: new Set(["n1"]) }), undefined, "old reports do not count");
    assert.equal(ask({ nodes: has("a", "a", "old"), agreement: quorate(1, 2) }), "a");
    assert.equal(ask({ agreement: { ...quorate(1, 2, 3), quorate: false } }), undefined);
    assert.equal(ask({ agreement: { ...quorate(1, 2, 3), byMajority: false } }), undefined);
    assert.equal(ask({ agreement: undefined }), undefined);
  });

  test("before anything is published, it is what more than half of all nodes have, as members of this cluster", () => {
    const settings = {
      cipher: "aes256",
      hash: "sha256",
      tokenMilliseconds: 3000,
      tokenCoefficientMilliseconds: 125,
    } as const;
    const nodes = [{ name: "n1", nodeId: 1, votes: 1, addresses: [{ link: 0, address: "10.6.0.1" }] }];
    const config = { ...settings, realtime: true, links: [{ number: 0, priority: 1 }], nodes };
    const found = (...names: string[]) =>
      names.map((clusterName, n) =>
        node(n + 1, { keyFingerprint: "a" }, renderCorosync({ ...config, clusterName }, 1)),
      );
    const asked = (...names: string[]) => ask({ nodes: found(...names), published: undefined, agreement: undefined });
    assert.equal(asked("lab", "lab", "other"), "a");
    assert.equal(asked("lab", "other", "other"), undefined);
    assert.equal(asked("other", "other", "other"), undefined);
    const foreign = [1, 2, 3].map((n) => node(n, { keyFingerprint: "a" }, "totem {\n  cluster_name: lab\n}\n"));
    assert.equal(ask({ nodes: foreign, published: undefined, agreement: undefined }), undefined);
  });

  test("is opened only where it is the one with the fingerprint", async () => {
    const key = Buffer.alloc(256, 7);
    const recipient = makeRecipient();
    const seal = (bytes: Buffer, namespace = "lab") => sealKey(bytes, namespace, recipient.publicKey);
    const opened = async (...sealed: string[]) =>
      openedKey(fingerprintOf(key), await openKeys(sealed, "lab", recipient));
    assert.deepEqual(await opened("nonsense", await seal(Buffer.alloc(256, 8)), await seal(key)), key);
    assert.equal(await opened(await seal(Buffer.alloc(256, 8)), await seal(key, "other")), undefined);
    assert.equal(await opened(), undefined);
  });
});
