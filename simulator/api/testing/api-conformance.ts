import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CLUSTER_NODES, type ClusterNode, GUEST_SNAPSHOTS } from "../../../crds/index.ts";
import {
  CONFIG_MAPS,
  ConflictError,
  type KubeApi,
  LEASES,
  NotFoundError,
  type WatchEvent,
} from "../../../lib/kube/index.ts";

/** An API server under test, and an empty namespace on it. */
export interface ApiUnderTest {
  readonly api: KubeApi;
  readonly namespace: string;
}

const key = (namespace: string, name: string) => ({ namespace, name });
const condition = (type: string, status: "True" | "False", reason = "Because") => ({
  type,
  status,
  reason,
  message: "it is so",
  lastTransitionTime: "2026-12-01T00:00:00Z",
});

/**
 * Tests everything that shipped code needs of an API server. It runs against a real server and the one in memory, to
 * show that they behave in the same way.
 * @param make a new namespace each time
 */
export function apiConformance(name: string, make: () => ApiUnderTest | Promise<ApiUnderTest>): void {
  describe(name, () => {
    objects(make);
    status(make);
    applies(make);
    deletions(make);
    watches(make);
  });
}

type Make = () => ApiUnderTest | Promise<ApiUnderTest>;

function objects(make: Make): void {
  it("get returns undefined for a missing object; create assigns a uid and a version, and rejects duplicates", async () => {
    const { api, namespace } = await make();
    assert.equal(await api.get(CONFIG_MAPS, key(namespace, "a")), undefined);
    const made = await api.create(CONFIG_MAPS, { metadata: key(namespace, "a"), data: { x: "1" } });
    assert.ok(made.metadata.uid && made.metadata.resourceVersion && made.metadata.creationTimestamp);
    assert.deepEqual((await api.get(CONFIG_MAPS, key(namespace, "a")))?.data, { x: "1" });
    await assert.rejects(api.create(CONFIG_MAPS, { metadata: key(namespace, "a") }), { reason: "AlreadyExists" });
  });

  it("replace requires the current version, and keeps it if nothing changes", async () => {
    const { api, namespace } = await make();
    const first = await api.create(LEASES, { metadata: key(namespace, "l"), spec: { holderIdentity: "a" } });
    const second = await api.replace(LEASES, { ...first, spec: { holderIdentity: "b" } });
    assert.notEqual(second.metadata.resourceVersion, first.metadata.resourceVersion);
    await assert.rejects(api.replace(LEASES, { ...first, spec: { holderIdentity: "c" } }), ConflictError);
    const same = await api.replace(LEASES, second);
    assert.equal(same.metadata.resourceVersion, second.metadata.resourceVersion);
    assert.equal(same.metadata.uid, first.metadata.uid);
  });

  it("a merge patch sets and removes fields, and checks resourceVersion and uid", async () => {
    const { api, namespace } = await make();
    const made = await api.create(CONFIG_MAPS, { metadata: key(namespace, "a"), data: { x: "1", y: "1" } });
    const how = { fieldManager: "test" };
    const patched = await api.mergePatch(CONFIG_MAPS, key(namespace, "a"), { data: { x: null, z: "2" } }, how);
    assert.deepEqual(patched.data, { y: "1", z: "2" });
    const { uid = "", resourceVersion = "" } = made.metadata;
    const of = (metadata: object) =>
      api.mergePatch(CONFIG_MAPS, key(namespace, "a"), { metadata, data: { x: "3" } }, how);
    await assert.rejects(of({ resourceVersion }), { name: "ConflictError" });
    await assert.rejects(of({ uid: `${uid}0` }), { name: "InvalidError", message: /metadata.uid.*immutable/ });
    await assert.rejects(api.mergePatch(CONFIG_MAPS, key(namespace, "none"), { data: {} }, how), NotFoundError);
  });

  it("list returns a namespace's objects in order with a version, and filters by name or label", async () => {
    const { api, namespace } = await make();
    for (const name of ["b", "a"])
      await api.create(CONFIG_MAPS, { metadata: { ...key(namespace, name), labels: { of: name } } });
    const names = async (how: object) =>
      (await api.list(CONFIG_MAPS, { namespace, ...how })).items
        .map(({ metadata }) => metadata.name)
        .filter((name) => name !== "kube-root-ca.crt");
    assert.deepEqual(await names({}), ["a", "b"]);
    assert.deepEqual(await names({ fieldSelector: "metadata.name=b" }), ["b"]);
    assert.deepEqual(await names({ labelSelector: "of=a" }), ["a"]);
    const { resourceVersion } = await api.list(CONFIG_MAPS, { namespace, atMost: 1 });
    assert.match(resourceVersion, /^\d+$/);
  });
}

function status(make: Make): void {
  it("the default status survives writes of other fields, and returns when the status is removed", async () => {
    const { api, namespace } = await make();
    const metadata = key(namespace, "n1");
    const how = { fieldManager: "test" };
    const made = await api.apply(CLUSTER_NODES, { metadata, spec: {} }, how);
    assert.deepEqual(made.status, { observedGeneration: -1 });
    const shown = await api.applyStatus(CLUSTER_NODES, { metadata, status: { linksUp: "1/1" } }, how);
    assert.deepEqual(shown.status, { observedGeneration: -1, linksUp: "1/1" });
    const removed = await api.mergePatch(CLUSTER_NODES, metadata, { status: null }, { ...how, subresource: "status" });
    assert.deepEqual(removed.status, { observedGeneration: -1 });
  });

  it("the status is a separate subresource, and does not increment the generation", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "n1");
    const made = await api.create(CLUSTER_NODES, { metadata: id, spec: {}, status: { linksUp: "1/1" } } as never);
    assert.equal(made.metadata.generation, 1);
    assert.deepEqual(made.status, { observedGeneration: -1 });
    const how = { fieldManager: "test", subresource: "status" } as const;
    const shown = await api.mergePatch(CLUSTER_NODES, id, { status: { linksUp: "2/2" }, spec: { votes: 2 } }, how);
    assert.equal(shown.status?.linksUp, "2/2");
    assert.equal(shown.metadata.generation, 1);
    assert.notEqual(shown.spec.votes, 2);
    const changed = await api.mergePatch(
      CLUSTER_NODES,
      id,
      { spec: { votes: 2 }, status: null },
      { fieldManager: "test" },
    );
    assert.equal(changed.spec.votes, 2);
    assert.equal(changed.status?.linksUp, "2/2");
    assert.equal(changed.metadata.generation, 2);
  });
}

function applies(make: Make): void {
  it("apply removes the manager's omitted fields, and keeps those of other managers", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "a");
    const one = { fieldManager: "one" };
    await api.apply(CONFIG_MAPS, { metadata: id, data: { x: "1", y: "1" } }, one);
    await api.apply(CONFIG_MAPS, { metadata: id, data: { z: "2" } }, { fieldManager: "two" });
    const now = await api.apply(CONFIG_MAPS, { metadata: id, data: { y: "1" } }, one);
    assert.deepEqual(now.data, { y: "1", z: "2" });
    const again = await api.apply(CONFIG_MAPS, { metadata: id, data: { y: "1" } }, one);
    assert.equal(again.metadata.resourceVersion, now.metadata.resourceVersion);
  });

  it("applying an empty status removes only the manager's own fields", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "n1");
    await api.create(CLUSTER_NODES, { metadata: id, spec: {} } as never);
    await api.applyStatus(CLUSTER_NODES, { metadata: id, status: { linksUp: "1/1" } }, { fieldManager: "one" });
    const two = { fieldManager: "two" };
    await api.applyStatus(CLUSTER_NODES, { metadata: id, status: { fence: { proofReasons: ["silent"] } } }, two);
    const now = await api.applyStatus(CLUSTER_NODES, { metadata: id, status: {} }, two);
    assert.deepEqual([now.status?.linksUp, now.status?.fence?.proofReasons], ["1/1", undefined]);
  });

  it("applying another manager's field reports a conflict, unless forced", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "a");
    await api.apply(CONFIG_MAPS, { metadata: id, data: { x: "1" } }, { fieldManager: "one" });
    const two = { fieldManager: "two" };
    await assert.rejects(api.apply(CONFIG_MAPS, { metadata: id, data: { x: "2" } }, two), (error: ConflictError) => {
      assert.deepEqual(
        error.fields.map(({ field }) => field),
        [".data.x"],
      );
      return true;
    });
    await api.apply(CONFIG_MAPS, { metadata: id, data: { x: "2" } }, { ...two, force: true });
    // The second manager owns x, so the first one's omission does not remove it.
    const now = await api.apply(CONFIG_MAPS, { metadata: id, data: { y: "1" } }, { fieldManager: "one" });
    assert.deepEqual(now.data, { x: "2", y: "1" });
  });

  it("an atomic status field is replaced whole, whoever wrote it", async () => {
    const { api, namespace } = await make();
    const metadata = key(namespace, "before");
    await api.create(GUEST_SNAPSHOTS, { metadata, spec: { guestName: "web" } } as never);
    const first = { restore: { request: 1, state: "Failed", message: "incomplete" } } as const;
    await api.applyStatus(GUEST_SNAPSHOTS, { metadata, status: first }, { fieldManager: "one" });
    const status = { restore: { request: 2, state: "Running" } } as const;
    const now = await api.applyStatus(GUEST_SNAPSHOTS, { metadata, status }, { fieldManager: "two", force: true });
    assert.deepEqual(now.status, status);
  });

  it("conditions are applied one by one, by their type", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "n1");
    await api.create(CLUSTER_NODES, { metadata: id, spec: {} } as never);
    const say = (fieldManager: string, ...conditions: ReturnType<typeof condition>[]) =>
      api.applyStatus(CLUSTER_NODES, { metadata: id, status: { conditions } }, { fieldManager, force: true });
    await say("one", condition("A", "True"), condition("B", "True"));
    await say("two", condition("C", "False"));
    const now = await say("one", condition("A", "False"));
    const told = ({ status }: ClusterNode) => status?.conditions?.map(({ type, status: is }) => `${type} ${is}`).sort();
    assert.deepEqual(told(now), ["A False", "C False"]);
  });

  it("apply with a uid requires that object, and applying a status never creates one", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "n1");
    const how = { fieldManager: "one", force: true };
    await assert.rejects(api.applyStatus(CLUSTER_NODES, { metadata: id, status: {} }, how), NotFoundError);
    const gone = { metadata: { ...id, uid: "gone" }, spec: { votes: 2 } };
    await assert.rejects(api.apply(CLUSTER_NODES, gone, how), { name: "ConflictError" });
    await api.create(CLUSTER_NODES, { metadata: id, spec: {} } as never);
    await assert.rejects(api.apply(CLUSTER_NODES, gone, how), { name: "InvalidError" });
  });

  it("applying a status ignores the uid, and so reaches a recreated object", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "n1");
    const made = await api.create(CLUSTER_NODES, { metadata: id, spec: {} } as never);
    const how = { fieldManager: "one", force: true };
    const of = (metadata: object) =>
      api.applyStatus(CLUSTER_NODES, { metadata: { ...id, ...metadata }, status: { linksUp: "1/1" } }, how);
    assert.equal((await of({ uid: "another" })).status?.linksUp, "1/1");
    // The resourceVersion is still checked.
    await assert.rejects(of({ resourceVersion: made.metadata.resourceVersion ?? "" }), { name: "ConflictError" });
  });
}

function deletions(make: Make): void {
  it("delete removes an object, tolerates a missing one, and checks the uid", async () => {
    const { api, namespace } = await make();
    assert.equal(await api.delete(CONFIG_MAPS, key(namespace, "a")), false);
    const made = await api.create(CONFIG_MAPS, { metadata: key(namespace, "a") });
    await assert.rejects(api.delete(CONFIG_MAPS, key(namespace, "a"), { uid: "another" }), { name: "ConflictError" });
    assert.equal(await api.delete(CONFIG_MAPS, key(namespace, "a"), { uid: made.metadata.uid ?? "" }), true);
    assert.equal(await api.get(CONFIG_MAPS, key(namespace, "a")), undefined);
  });

  it("an object with a finalizer is deleted only when the finalizer is removed", async () => {
    const { api, namespace } = await make();
    const id = key(namespace, "a");
    await api.create(CONFIG_MAPS, { metadata: { ...id, finalizers: ["quorate.dev/test"] } });
    await api.delete(CONFIG_MAPS, id);
    assert.ok((await api.get(CONFIG_MAPS, id))?.metadata.deletionTimestamp);
    await api.mergePatch(CONFIG_MAPS, id, { metadata: { finalizers: [] } }, { fieldManager: "test" });
    assert.equal(await api.get(CONFIG_MAPS, id), undefined);
  });
}

function watches(make: Make): void {
  it("a watch delivers the selected changes after its resourceVersion, in order", async () => {
    const { api, namespace } = await make();
    const { resourceVersion } = await api.list(CONFIG_MAPS, { namespace });
    const stop = new AbortController();
    const seen: WatchEvent<{ apiVersion: string; kind: string; metadata: { name: string } }>[] = [];
    const stream = (async () => {
      const how = { namespace, fieldSelector: "metadata.name=a", resourceVersion, timeoutSeconds: 20 };
      for await (const event of api.watch(CONFIG_MAPS, { ...how, signal: stop.signal })) {
        seen.push(event as (typeof seen)[number]);
        if (event.type === "DELETED") return;
      }
    })();
    await api.create(CONFIG_MAPS, { metadata: key(namespace, "other") });
    await api.create(CONFIG_MAPS, { metadata: key(namespace, "a") });
    await api.mergePatch(CONFIG_MAPS, key(namespace, "a"), { data: { x: "1" } }, { fieldManager: "test" });
    await api.delete(CONFIG_MAPS, key(namespace, "a"));
    await stream;
    stop.abort();
    assert.deepEqual(
      seen.filter(({ type }) => type !== "BOOKMARK").map(({ type }) => type),
      ["ADDED", "MODIFIED", "DELETED"],
    );
  });

  it("a watch by label reports an object as added when it gets the label, and as deleted when it loses it", async () => {
    const { api, namespace } = await make();
    const { resourceVersion } = await api.list(CONFIG_MAPS, { namespace });
    await api.create(CONFIG_MAPS, { metadata: key(namespace, "a") });
    for (const value of ["a", "b"])
      await api.mergePatch(
        CONFIG_MAPS,
        key(namespace, "a"),
        { metadata: { labels: { of: value } } },
        { fieldManager: "test" },
      );
    const seen: string[] = [];
    const how = { namespace, labelSelector: "of=a", resourceVersion, timeoutSeconds: 20 };
    for await (const { type } of api.watch(CONFIG_MAPS, how)) {
      if (type !== "BOOKMARK") seen.push(type);
      if (type === "DELETED") break;
    }
    assert.deepEqual(seen, ["ADDED", "DELETED"]);
  });
}
