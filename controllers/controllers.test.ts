import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import { CLUSTER_NODES, CLUSTERS, type Cluster, type ClusterNode } from "../crds/index.ts";
import { withDefaults } from "../crds/testing/validate.ts";
import { ManualClock } from "../lib/kube/testing/index.ts";
import { MemoryApi } from "../simulator/api/memory-api.ts";
import { Controllers } from "./controllers.ts";

const API = "quorate.dev/v1alpha1";
const key = { namespace: "lab", name: "lab" };

function replica(server: MemoryApi, clock: ManualClock): Controllers {
  return new Controllers({
    client: server.client(),
    clock,
    log: pino({ level: "silent" }),
    identity: "a",
    releaseNamespace: "quorate",
    randomBytes: (size) => Buffer.alloc(size, 1),
    resolve: async () => undefined,
    only: ["membership", "guests", "ha", "replication"],
  });
}

async function applied(server: MemoryApi): Promise<void> {
  const cluster = { apiVersion: API, kind: "Cluster", metadata: key, spec: { links: [{ network: "10.6.0.0/24" }] } };
  await server.client().create(CLUSTERS, withDefaults("Cluster", cluster) as Cluster);
  const node = { apiVersion: API, kind: "ClusterNode", metadata: { ...key, name: "n1" }, spec: {} };
  await server.client().create(CLUSTER_NODES, withDefaults("ClusterNode", node) as ClusterNode);
}

describe("the controllers of a replica, in virtual time", () => {
  it("watch without a write, act while they lead, and write nothing after that", async () => {
    const clock = new ManualClock();
    const server = new MemoryApi(clock);
    await applied(server);
    const written = async () => (await server.client().list(CLUSTERS)).resourceVersion;
    const controllers = replica(server, clock);
    assert.match(controllers.unready() ?? "", /not filled/);
    const started = controllers.start();
    await clock.advance(1_000);
    await started;
    assert.equal(controllers.unready(), undefined);

    const before = await written();
    await clock.advance(10_000);
    assert.equal(await written(), before, "who does not lead only watches");

    const end = new AbortController();
    const leads = controllers.lead({ identity: "a", incarnation: "1", mayAct: () => true, signal: end.signal });
    await clock.advance(10_000);
    const cluster = await server.client().get(CLUSTERS, key);
    assert.ok(cluster?.status?.conditions?.some(({ type }) => type === "Ready"));
    assert.ok((await server.client().get(CLUSTER_NODES, { ...key, name: "n1" }))?.metadata.finalizers?.length);

    end.abort();
    await clock.advance(1_000);
    await leads;
    await server.client().mergePatch(CLUSTERS, key, { metadata: { labels: { a: "b" } } }, { fieldManager: "test" });
    const after = await written();
    await clock.advance(20_000);
    assert.equal(await written(), after, "it leads no more");
    const stopped = controllers.stop();
    await clock.advance(10_000);
    await stopped;
    assert.equal(clock.sleeping, 0, "nothing waits for a time that would never come");
  });
});
