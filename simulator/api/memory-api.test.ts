import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crdManifests, schemaOf } from "../../crds/index.ts";
import { CONFIG_MAPS } from "../../lib/kube/index.ts";
import { ManualClock } from "../../lib/kube/testing/index.ts";
import { ApiLink } from "./api-link.ts";
import { ATOMIC_STATUS } from "./atomic-status.ts";
import { MemoryApi } from "./memory-api.ts";
import { apiConformance } from "./testing/api-conformance.ts";

apiConformance("the API in memory", () => ({ api: new MemoryApi(new ManualClock()).client(), namespace: "lab" }));

it("the atomic status fields are those of the CRDs", () => {
  for (const crd of crdManifests()) {
    const fields = Object.entries(schemaOf(crd).properties.status?.properties ?? {});
    const atomic = fields.flatMap(([name, field]) => (field["x-kubernetes-map-type"] === "atomic" ? name : []));
    assert.deepEqual(ATOMIC_STATUS[crd.spec.names.kind] ?? [], atomic);
  }
});

it("a new object has the default status of its CRD", async () => {
  const api = new MemoryApi(new ManualClock()).client();
  for (const manifest of crdManifests()) {
    const { kind, plural } = manifest.spec.names;
    const made = await api.create({ kind, plural }, { metadata: { namespace: "lab", name: "a" } });
    assert.deepEqual(made.status, schemaOf(manifest).properties.status?.default, kind);
  }
});

describe("fault injection in the in-memory API server", () => {
  const id = { namespace: "lab", name: "a" };

  it("does not respond over a cut link, and executes a request whose response is lost", async () => {
    const clock = new ManualClock();
    const server = new MemoryApi(clock);
    const link = linkThat({ cut: true });
    const cut = assert.rejects(server.client(link).create(CONFIG_MAPS, { metadata: id }), { name: "UnreachableError" });
    await clock.advance(10_000);
    await cut;
    assert.equal(await server.client().get(CONFIG_MAPS, id), undefined);
    const lost = linkThat({ answersLost: 1 });
    const unheard = assert.rejects(server.client(lost).create(CONFIG_MAPS, { metadata: id }), {
      name: "UnreachableError",
    });
    await clock.advance(10_000);
    await unheard;
    assert.ok(await server.client().get(CONFIG_MAPS, id));
  });

  it("restores objects and revisions from a backup, and ends watches", async () => {
    const clock = new ManualClock();
    const server = new MemoryApi(clock);
    const api = server.client();
    const made = await api.create(CONFIG_MAPS, { metadata: id, data: { x: "1" } });
    const restore = server.backup();
    await api.mergePatch(CONFIG_MAPS, id, { data: { x: "2" } }, { fieldManager: "test" });
    const { resourceVersion } = await api.list(CONFIG_MAPS);
    const broken = (async () => {
      for await (const _ of api.watch(CONFIG_MAPS, { resourceVersion, timeoutSeconds: 30 }));
    })();
    broken.catch(() => undefined);
    await clock.advance(0);
    restore();
    await assert.rejects(broken, { reason: "WatchBroken" });
    const now = await api.get(CONFIG_MAPS, id);
    assert.deepEqual(now, made);
    assert.equal((await api.list(CONFIG_MAPS)).resourceVersion, made.metadata.resourceVersion);
  });

  it("delays the events of a lagging watch, and compacts old ones", async () => {
    const clock = new ManualClock();
    const server = new MemoryApi(clock);
    const slow = server.client(linkThat({ watchLagMs: 3_000 }));
    const { resourceVersion } = await slow.list(CONFIG_MAPS);
    const seen: number[] = [];
    const stream = (async () => {
      for await (const _ of slow.watch(CONFIG_MAPS, { resourceVersion, timeoutSeconds: 30 }))
        seen.push(clock.elapsedMs());
    })();
    await clock.advance(0);
    await slow.create(CONFIG_MAPS, { metadata: id });
    await clock.advance(2_900);
    assert.deepEqual(seen, []);
    await clock.advance(30_000);
    await stream;
    assert.deepEqual(seen, [3_000]);
    server.compact();
    await assert.rejects(slow.watch(CONFIG_MAPS, { resourceVersion, timeoutSeconds: 30 }).next(), {
      name: "GoneError",
    });
  });
});

function linkThat(is: Parameters<ApiLink["set"]>[0]): ApiLink {
  const link = new ApiLink();
  link.set(is);
  return link;
}
