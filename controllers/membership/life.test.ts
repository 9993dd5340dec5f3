/**
 * The life of a cluster in virtual time, on an API server in memory. `controller.api.test.ts` tests the same on a real
 * one.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CLUSTER_NODES,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  COROSYNC_CONFIG,
  COROSYNC_KEYS,
  nodeLeaseName,
} from "../../crds/index.ts";
import { withDefaults } from "../../crds/testing/validate.ts";
import { CONFIG_MAPS, LEASES, NAMESPACES, SECRETS } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { until } from "../../lib/kube/testing/until.ts";
import { MemoryApi } from "../../simulator/api/memory-api.ts";
import { readPublished } from "./publication.ts";
import { condition, FakeAgent, FakeRing, startMembership } from "./testing/index.ts";

const API = "quorate.dev/v1alpha1";
const lab = { namespace: "lab", name: "lab" };
const keys = { namespace: "quorate", name: COROSYNC_KEYS };

class Life {
  readonly clock = new ManualClock();
  readonly server = new MemoryApi(this.clock);
  readonly client = this.server.client();
  readonly agents = new Map<string, FakeAgent>();
  readonly told: string[] = [];
  readonly ring = new FakeRing();
  #random = 7;

  async begin(): Promise<() => Promise<void>> {
    const { client, clock } = this;
    const events = { event: ({ reason }: { reason: string }) => void this.told.push(reason) };
    const randomBytes = (size: number) => Buffer.alloc(size, this.#random++);
    const starts = startMembership({ client, clock, events, randomBytes, releaseNamespace: "quorate" });
    await clock.advance(100);
    const running = await starts;
    return async () => {
      const stops = running.stop();
      await clock.advance(1_000);
      await stops;
    };
  }

  async apply(names: readonly string[]): Promise<void> {
    const spec = { links: [{ network: "10.6.0.0/24" }] };
    const cluster = { apiVersion: API, kind: "Cluster", metadata: lab, spec };
    await this.client.create(NAMESPACES, { metadata: { name: "lab" } });
    await this.client.create(CLUSTERS, withDefaults("Cluster", cluster) as Cluster);
    for (const [index, name] of names.entries()) {
      const node = { apiVersion: API, kind: "ClusterNode", metadata: { ...lab, name }, spec: {} };
      await this.client.create(CLUSTER_NODES, withDefaults("ClusterNode", node) as ClusterNode);
      const { client, clock } = this;
      const addresses = [`10.6.0.${index + 1}/24`];
      this.agents.set(name, new FakeAgent({ client, clock, ring: this.ring, namespace: "lab", node: name, addresses }));
    }
  }

  async is(type: string): Promise<string | undefined> {
    return condition(await this.client.get(CLUSTERS, lab), type);
  }

  async end(): Promise<void> {
    const ends = Promise.all([...this.agents.values()].map((agent) => agent.stop()));
    await this.clock.advance(1_000);
    await ends;
  }
}

describe("a cluster", () => {
  it("is formed with a key, loses a node in order, and says when its quorum is lost", async () => {
    const life = new Life();
    const { client, clock } = life;
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    assert.equal(await life.is("Ready"), "True Ready");
    const published = async () =>
      readPublished(await client.get(CONFIG_MAPS, { namespace: "lab", name: COROSYNC_CONFIG }));
    assert.deepEqual((await published())?.admitted, ["n1", "n2", "n3"]);
    const key = Buffer.alloc(256, 7).toString("base64");
    assert.deepEqual((await client.get(SECRETS, keys))?.data, { lab: key });
    assert.equal((await client.get(NAMESPACES, { name: "lab" }))?.metadata.labels?.["quorate.dev/in-use"], "true");

    for (const name of ["n2", "n3"]) {
      const dies = life.agents.get(name)?.die();
      await clock.advance(500);
      await dies;
    }
    await clock.advance(20_000);
    assert.equal(await life.is("Quorate"), "False NotQuorate");
    for (const name of ["n2", "n3"]) life.agents.get(name)?.start();
    await clock.advance(20_000);
    assert.equal(await life.is("Quorate"), "True Quorate");
    assert.deepEqual(
      life.told.filter((reason) => reason.startsWith("Quor")),
      ["QuorumLost", "Quorate"],
    );

    await client.delete(CLUSTER_NODES, { ...lab, name: "n3" });
    await clock.advance(20_000);
    assert.deepEqual((await published())?.admitted, ["n1", "n2"]);
    const dies = life.agents.get("n3")?.die();
    await clock.advance(60_000);
    await dies;
    assert.equal(await client.get(CLUSTER_NODES, { ...lab, name: "n3" }), undefined);
    assert.equal(await client.get(LEASES, { namespace: "lab", name: nodeLeaseName("n3") }), undefined);
    assert.equal(life.told.at(-1), "NodeRemoved");
    await stop();
    await life.end();
  });

  it("takes a lost key from its members, and makes no other one", async () => {
    const life = new Life();
    const { client, clock } = life;
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    const key = (await client.get(SECRETS, keys))?.data?.lab ?? "";
    await client.mergePatch(SECRETS, keys, { data: { lab: null, other: "x" } }, { fieldManager: "test" });
    await clock.advance(30_000);
    // Encryption runs in other threads, in real time.
    await until("the key is taken", async () => {
      await clock.advance(2_000);
      return life.told.includes("KeyTaken");
    });
    await clock.advance(5_000);
    assert.deepEqual((await client.get(SECRETS, keys))?.data, { lab: key, other: "x" });
    assert.equal(await life.is("Ready"), "True Ready");
    assert.equal((await client.get(CLUSTERS, lab))?.status?.keyRecipient, undefined, "nobody is asked any more");
    assert.equal(life.told.at(-1), "KeyTaken");
    await stop();
    await life.end();
  });

  it("gets another key when its spec asks for one, and keeps one entry of it", async () => {
    const life = new Life();
    const { client, clock, agents } = life;
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    const rotate = (keyGeneration: number) =>
      client.mergePatch(CLUSTERS, lab, { spec: { crypto: { keyGeneration } } }, { fieldManager: "test" });
    const onHosts = () => new Set([...agents.values()].map(({ key }) => key.bytes?.toString("base64")));
    const kept = async () => (await client.get(SECRETS, keys))?.data ?? {};
    const inForce = async () => (await client.get(CLUSTERS, lab))?.status?.config?.keyGeneration;
    const first = (await kept()).lab;
    assert.deepEqual([onHosts(), await inForce()], [new Set([first]), 1]);

    await rotate(2);
    await clock.advance(60_000);
    const { lab: second, ...others } = await kept();
    assert.notEqual(second, first);
    assert.deepEqual([others, onHosts(), await inForce()], [{}, new Set([second]), 2]);
    assert.equal(await life.is("Ready"), "True Ready");
    assert.ok(
      [...agents.values()].every(({ loaded }) => loaded.join() === "1,2"),
      "one reload",
    );

    const stubborn = agents.get("n3");
    assert.ok(stubborn);
    stubborn.key.stays = true;
    await rotate(3);
    await clock.advance(60_000);
    assert.deepEqual([onHosts(), await inForce()], [new Set([second]), 2]);
    assert.equal(await life.is("ConfigInSync"), "False RotateKey");
    await rotate(2);
    await clock.advance(60_000);
    assert.equal(await life.is("Ready"), "True Ready");
    assert.deepEqual(await kept(), { lab: second }, "a key that is not wanted any more is not kept");
    await stop();
    await life.end();
  });

  it("gets one other key, in whatever step its controllers are killed", async () => {
    const life = new Life();
    const { client, clock, agents } = life;
    let stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    const first = (await client.get(SECRETS, keys))?.data?.lab;
    await client.mergePatch(CLUSTERS, lab, { spec: { crypto: { keyGeneration: 2 } } }, { fieldManager: "test" });
    for (let ms = 100; ms < 1000; ms += 100) {
      await clock.advance(ms);
      await stop();
      stop = await life.begin();
    }
    await clock.advance(40_000);
    const { data = {} } = (await client.get(SECRETS, keys)) ?? {};
    assert.notEqual(data.lab, first);
    assert.deepEqual(Object.keys(data), ["lab"]);
    assert.ok([...agents.values()].every(({ key }) => key.bytes?.toString("base64") === data.lab));
    assert.ok(
      [...agents.values()].every(({ loaded }) => loaded.join() === "1,2"),
      "one reload",
    );
    await stop();
    await life.end();
  });

  it("keeps a change that all have loaded when a host returns without it", async () => {
    const life = new Life();
    const { client, clock, ring } = life;
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    const earlier = ring.running.get("n2");
    const returning = life.agents.get("n2");
    assert.ok(earlier && returning);
    await client.mergePatch(CLUSTERS, lab, { spec: { tokenMilliseconds: 5000 } }, { fieldManager: "test" });
    await clock.advance(60_000);
    const version = async () =>
      readPublished(await client.get(CONFIG_MAPS, { namespace: "lab", name: COROSYNC_CONFIG }))?.version;
    assert.equal(await version(), earlier.version + 1);
    returning.stubborn = true;
    ring.running.set("n2", earlier);
    await clock.advance(10_000);
    assert.equal(await life.is("ConfigInSync"), "False Load");
    returning.stubborn = false;
    await clock.advance(10_000);
    assert.deepEqual([await version(), await life.is("ConfigInSync")], [earlier.version + 1, "True InSync"]);
    await stop();
    await life.end();
  });

  it("gives a host whose agent was unreachable the whole time to load a change, from its return on", async () => {
    const life = new Life();
    const { client, clock } = life;
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await clock.advance(20_000);
    const away = life.agents.get("n2");
    assert.ok(away);
    const version = async () =>
      readPublished(await client.get(CONFIG_MAPS, { namespace: "lab", name: COROSYNC_CONFIG }))?.version;
    const before = (await version()) ?? 0;
    away.stubborn = true;
    await client.mergePatch(CLUSTERS, lab, { spec: { tokenMilliseconds: 5000 } }, { fieldManager: "test" });
    await clock.advance(2_000);
    const stops = away.stop();
    await clock.advance(60_000);
    await stops;
    away.start();
    await clock.advance(20_000);
    assert.deepEqual([await version(), await life.is("ConfigInSync")], [before + 1, "False Load"]);
    away.stubborn = false;
    await clock.advance(10_000);
    assert.deepEqual([await version(), await life.is("ConfigInSync")], [before + 1, "True InSync"]);
    await stop();
    await life.end();
  });

  it("at rest costs no request, and continues with the key and configuration that another leader made", async () => {
    const life = new Life();
    const stop = await life.begin();
    await life.apply(["n1", "n2", "n3"]);
    await life.clock.advance(20_000);
    await stop();
    const config = { namespace: "lab", name: COROSYNC_CONFIG };
    const before = await life.client.get(CONFIG_MAPS, config);
    const again = await life.begin();
    await life.clock.advance(60_000);
    assert.deepEqual(await life.client.get(CONFIG_MAPS, config), before);
    assert.equal(await life.is("Ready"), "True Ready");
    assert.deepEqual(
      life.told.filter((reason) => !reason.startsWith("Config")),
      [],
    );
    await again();
    await life.end();
  });
});
