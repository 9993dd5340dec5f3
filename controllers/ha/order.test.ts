/**
 * The order in which a leader reads and writes. Another order could start a guest twice. On an API server in memory.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CRM_HOLDER, GUESTS, HA_RESOURCES, type HAResource, nodeLeaseName } from "../../crds/index.ts";
import { type KubeApi, LEASES, type Lease, leaseHolder } from "../../lib/kube/index.ts";
import { CrmWorld, memoryServer } from "./testing/index.ts";

interface Call {
  readonly verb: string;
  readonly kind: string;
  readonly name: string;
  /** What is written. */
  // biome-ignore lint/suspicious/noExplicitAny: any kind of object
  readonly body: any;
}

const WRITES = new Set(["apply", "applyStatus", "replace", "create", "mergePatch", "delete"]);

/** A cluster of three, web on n1, and all that the leader asks of the API server. */
async function world(before: (call: Call) => Promise<void> | void = () => undefined) {
  const calls: Call[] = [];
  const wrap = (client: KubeApi) =>
    new Proxy(client, {
      get(target, property: keyof KubeApi) {
        const method = target[property];
        if (typeof method !== "function" || property === "watch") return method;
        return async (type: { kind: string }, subject: unknown, ...rest: unknown[]) => {
          const { metadata, name = "" } = subject as { metadata?: { name: string }; name?: string };
          const body = property === "mergePatch" ? rest[0] : subject;
          const call = { verb: property, kind: type.kind, name: metadata?.name ?? name, body };
          if (call.kind !== "Event") calls.push(call);
          await before(call);
          return (method as (...all: unknown[]) => unknown).call(target, type, subject, ...rest);
        };
      },
    });
  const made = new CrmWorld({ server: memoryServer(), namespace: "order", nodes: ["n1", "n2", "n3"], wrap });
  await made.start();
  await made.guest("web", "n1");
  await made.until("web runs", async () => (await web(made))?.result?.outcome === "Ok");
  await made.pass(3);
  calls.length = 0;
  return { made, calls };
}

const web = async (made: CrmWorld): Promise<HAResource["status"]> => (await made.get(HA_RESOURCES, "web")).status;
const lose = (made: CrmWorld) => made.membership(["n2", "n3"]);
const isTaking = ({ verb, name, body }: Call) =>
  verb === "replace" && name === nodeLeaseName("n1") && leaseHolder(body as Lease) === CRM_HOLDER;
const isBinding = ({ kind, body }: Call) => kind === "Guest" && (body?.status?.nodeName ?? "n1") !== "n1";

describe("a leader", () => {
  it("confirms the proof, takes the Lease, records the fence, binds the guest and writes its record, in that order", async () => {
    const { made, calls } = await world();
    lose(made);
    await made.until("the failover", async () => (await web(made))?.nodeName !== "n1");
    const taking = calls.findIndex(isTaking);
    assert.deepEqual([calls[taking - 1]?.verb, calls[taking - 1]?.kind], ["list", "Lease"]);
    const fence = calls.findIndex(
      ({ kind, verb, body }) => kind === "ClusterNode" && verb === "applyStatus" && body.status.fence?.lastFence,
    );
    const binding = calls.findIndex(isBinding);
    const record = calls.findIndex(
      ({ kind, body }) => kind === "HAResource" && body.status?.nodeName && body.status.nodeName !== "n1",
    );
    assert.ok(
      0 < taking && taking < fence && fence < binding && binding < record,
      `${[taking, fence, binding, record]}`,
    );
    const { resourceVersion, uid } = calls[binding]?.body.metadata ?? {};
    assert.ok(resourceVersion && uid, "the guest is bound only as it was seen");
    assert.ok(calls[taking]?.body.metadata.resourceVersion, "the Lease is taken only as it was judged");
    assert.equal(made.failures.length, 0);
  });

  it("does not take the Lease of a node that renewed while the leader did not see it", async () => {
    const { made, calls } = await world(async ({ verb, kind, body }) => {
      if (verb !== "list" || kind !== "Lease" || body?.namespace === undefined) return;
      const lease = await made?.get(LEASES, nodeLeaseName("n1"));
      if (lease !== undefined)
        await made.client.mergePatch(
          LEASES,
          { namespace: "order", name: nodeLeaseName("n1") },
          { spec: { renewTime: `later than ${made.clock.elapsedMs()}` } },
          { fieldManager: "test" },
        );
    });
    lose(made);
    await made.pass(60);
    assert.equal(calls.filter(({ verb, kind }) => verb === "list" && kind === "Lease").length > 0, true);
    assert.deepEqual(calls.filter(isTaking), []);
    assert.equal((await web(made))?.nodeName, "n1");
  });

  for (const [what, isLast, isForbidden] of [
    ["a Lease", ({ verb, kind }: Call) => verb === "list" && kind === "Lease", isTaking],
    ["a binding", ({ kind, body }: Call) => kind === "ClusterNode" && body.status?.fence?.lastFence, isBinding],
  ] as const) {
    it(`that may act no more writes not even ${what} that it had decided on`, async () => {
      const { made, calls } = await world((call) => {
        if (isLast(call)) made.mayAct = false;
      });
      lose(made);
      await made.until("another may lead", async () => !made.mayAct);
      await made.pass(3);
      assert.deepEqual(calls.filter(isForbidden), []);
    });
  }

  it("continues from a binding whose record was not written, after rereading all objects", async () => {
    let isRefused = true;
    const { made, calls } = await world(({ kind, verb, body }) => {
      if (isRefused && kind === "HAResource" && verb === "applyStatus" && (body.status.nodeName ?? "n1") !== "n1")
        throw new Error("the leader is cut off");
    });
    lose(made);
    await made.until("web is bound elsewhere", async () => (await made.get(GUESTS, "web")).status?.nodeName !== "n1");
    const { nodeName } = (await made.get(GUESTS, "web")).status ?? {};
    assert.equal((await web(made))?.nodeName, "n1");
    isRefused = false;
    calls.length = 0;
    await made.until("it is on record", async () => (await web(made))?.nodeName !== "n1");
    const first = calls.findIndex(({ verb }) => WRITES.has(verb));
    const read = calls.slice(0, first).map(({ verb, kind }) => `${verb} ${kind}`);
    for (const each of ["get Cluster", "list ClusterNode", "list Guest", "list HAResource"])
      assert.ok(read.includes(each), `${each} before it writes: ${read}`);
    assert.equal((await web(made))?.nodeName, nodeName, "it is not given away a second time");
  });

  it("agrees to disarm only when it is on record that the guests are unguarded", async () => {
    const { made, calls } = await world();
    const spec = { links: [{ network: "10.6.0.0/24" }], ha: { disarm: "Freeze" } };
    await made.apply([{ kind: "Cluster", metadata: { name: "lab" }, spec }]);
    await made.until("the cluster is being disarmed", async () =>
      calls.some(({ kind, body }) => kind === "Cluster" && body.status?.disarm !== undefined),
    );
    const frozen = calls.findIndex(({ kind, body }) => kind === "HAResource" && body.status?.state === "Freeze");
    const agreed = calls.findIndex(({ kind, body }) =>
      body?.status?.conditions?.some(
        ({ type, reason }: { type: string; reason: string }) =>
          kind === "Cluster" && type === "Armed" && reason === "DisarmAgreed",
      ),
    );
    assert.ok(0 <= frozen && frozen < agreed, `${[frozen, agreed]}`);
  });
});
