import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { pino } from "pino";
import { systemClock } from "../clock.ts";
import { LONG } from "../testing/long.ts";
import { KubeClient } from "./client.ts";
import { CONFIG_MAPS, type ConfigMap, NAMESPACES } from "./core-types.ts";
import { registry } from "./metrics.ts";
import { type KubeObject, parseKey } from "./resource.ts";
import { type ControlPlane, listRecords, startControlPlane, whyNoControlPlane } from "./testing/control-plane/index.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { timePasses, until } from "./testing/until.ts";
import { WatchCache, type WatchCacheOptions } from "./watch-cache.ts";

const log = pino({ level: "silent" });
const NAMESPACE = "soak";
const OBJECTS = 200;
const CHANGES = 10_000;

/** A consumer of the cache: after each change it notes the revision that it reads there. */
class Consumer {
  readonly seen = new Map<string, bigint>();
  readonly wentBack: string[] = [];
  stopped = false;
  callsAfterStop = 0;
  cache: WatchCache<ConfigMap> | undefined;

  readonly onChange = (key: string): void => {
    if (this.stopped) this.callsAfterStop += 1;
    const object = this.cache?.get(key);
    if (object === undefined) {
      this.seen.delete(key);
      return;
    }
    const revision = BigInt(object.metadata.resourceVersion ?? "0");
    if (revision <= (this.seen.get(key) ?? 0n)) this.wentBack.push(`${key} ${this.seen.get(key)} -> ${revision}`);
    this.seen.set(key, revision);
  };
}

/** Changes random objects, sometimes deletes and recreates one, and retries failures. */
class Writers {
  done = 0;
  readonly #client: KubeClient;
  readonly #abort = new AbortController();

  constructor(client: KubeClient) {
    this.#client = client;
  }

  async run(total: number, atOnce: number): Promise<void> {
    await Promise.all(
      Array.from({ length: atOnce }, async () => {
        while (this.done < total && !this.#abort.signal.aborted) await this.#change();
      }),
    );
  }

  stop(): void {
    this.#abort.abort();
  }

  async #change(): Promise<void> {
    const n = this.done++;
    const metadata = { namespace: NAMESPACE, name: `object-${Math.floor(Math.random() * OBJECTS)}` };
    for (;;) {
      try {
        const options = { timeoutMs: 2_000, signal: this.#abort.signal };
        if (n % 25 === 0) await this.#client.delete(CONFIG_MAPS, metadata, options);
        else
          await this.#client.apply(
            CONFIG_MAPS,
            { metadata, data: { n: `${n}` } },
            { fieldManager: "soak", ...options },
          );
        return;
      } catch (error) {
        if (this.#abort.signal.aborted) return;
        if (!(error instanceof Error && "class" in error && error.class === "transient")) throw error;
        await timePasses(50, "the server is away");
      }
    }
  }
}

describe("a watch cache on a real API server", { skip: whyNoControlPlane() ?? false, timeout: 900_000 }, () => {
  let controlPlane: ControlPlane;
  let client: KubeClient;
  before(async () => {
    controlPlane = await startControlPlane({ useExisting: false });
    client = KubeClient.fromKubeconfig(controlPlane.kubeconfig, { log });
    await client.create(NAMESPACES, { metadata: { name: NAMESPACE } });
  });
  after(() => controlPlane?.stop());
  // A failed test may leave an API server that is away or frozen, and caches that look for it for ever.
  beforeEach(() => {
    controlPlane.resumeApiServer();
    return controlPlane.startApiServer();
  });
  afterEach(() => Promise.all(opened.splice(0).map((cache) => cache.stop())));

  const opened: WatchCache<KubeObject>[] = [];
  function open<T extends KubeObject>(options: Omit<WatchCacheOptions<T>, "client" | "log">): WatchCache<T> {
    const cache = new WatchCache<T>({ ...options, client, log } as WatchCacheOptions<T>);
    opened.push(cache as unknown as WatchCache<KubeObject>);
    return cache;
  }

  if (LONG)
    it(`misses none of ${CHANGES} changes while the API server is killed, frozen and started again, and does not grow`, async (t) => {
      const consumer = new Consumer();
      const cache = open({
        type: CONFIG_MAPS,
        namespace: NAMESPACE,
        name: "soak",
        onChange: consumer.onChange,
        probeAfterMs: 1_000,
        probeTimeoutMs: 1_000,
        watchSeconds: 8,
      });
      consumer.cache = cache;
      await cache.start();

      const writers = new Writers(KubeClient.fromKubeconfig(controlPlane.kubeconfig, { log }));
      const writing = writers.run(CHANGES, 8);
      let writersFailed: unknown;
      writing.catch((error: unknown) => {
        writersFailed = error;
      });
      const heapMb: number[] = [];
      const reached = async (share: number) => {
        const isThere = () => {
          assert.equal(writersFailed, undefined);
          return writers.done >= CHANGES * share;
        };
        await until(`${share * 100} % of the changes`, isThere, 300);
        heapMb.push(heapUsedMb());
      };
      try {
        await reached(0.2);
        await controlPlane.stopApiServer("SIGKILL");
        await controlPlane.startApiServer();
        await reached(0.4);
        controlPlane.pauseApiServer();
        await until("the frozen server is noticed", () => cache.lastSeenAgeMs() > 3_000);
        controlPlane.resumeApiServer();
        await reached(0.6);
        await controlPlane.stopApiServer("SIGTERM");
        await timePasses(1_000, "the server stays away");
        await controlPlane.startApiServer();
        await reached(0.8);
        await controlPlane.stopApiServer("SIGKILL");
        await controlPlane.startApiServer();
        await writing;
      } finally {
        writers.stop();
        await writing.catch(() => {});
      }

      const truth = await client.list(CONFIG_MAPS, { namespace: NAMESPACE });
      const expected = new Map(
        truth.items.map((item) => [`${NAMESPACE}/${item.metadata.name}`, BigInt(item.metadata.resourceVersion ?? "0")]),
      );
      const cached = () =>
        new Map(
          cache
            .list()
            .map((item) => [`${NAMESPACE}/${item.metadata.name}`, BigInt(item.metadata.resourceVersion ?? "0")]),
        );
      const same = (a: Map<string, bigint>, b: Map<string, bigint>) =>
        a.size === b.size && [...a].every(([key, revision]) => b.get(key) === revision);
      await until("the cache equals a list", () => same(cached(), expected));
      for (const item of truth.items)
        assert.deepEqual(cache.get(`${NAMESPACE}/${item.metadata.name}`)?.data, item.data);
      assert.deepEqual([...consumer.seen].sort(), [...expected].sort(), "the last revision of each object was told");
      assert.deepEqual(consumer.wentBack, [], "no object was told twice or went back in time");
      heapMb.push(heapUsedMb());

      consumer.stopped = true;
      const stopped = cache.stop();
      const other = new Writers(client);
      await other.run(200, 4);
      await stopped;
      assert.equal(consumer.callsAfterStop, 0);

      t.diagnostic(
        `watches ${await metricOf("started", "soak")}, lists ${await metricOf("relisted", "soak")}, gone ${await metricOf("gone", "soak")}, ` +
          `errors ${await metricOf("error", "soak")}, events ${await metricOf("events", "soak")}; heap MB ${heapMb.map((mb) => mb.toFixed(1)).join(" ")}`,
      );
      const growth = (heapMb.at(-1) ?? 0) - (heapMb[0] ?? 0);
      assert.ok(
        growth < 4,
        `the heap grew by ${growth.toFixed(1)} MB: ${heapMb.map((mb) => mb.toFixed(1)).join(", ")}`,
      );
      assert.ok((await metricOf("started", "soak")) >= 5);
    });

  it("watches only what its selectors name, in one namespace or all", async () => {
    const name = "the-one";
    const one = open({
      type: CONFIG_MAPS,
      namespace: "default",
      fieldSelector: `metadata.name=${name}`,
    });
    const labelled = open({ type: CONFIG_MAPS, labelSelector: "kube-test=yes" });
    await Promise.all([one.start(), labelled.start()]);
    await client.create(CONFIG_MAPS, { metadata: { namespace: "default", name: "another" } });
    await client.create(CONFIG_MAPS, { metadata: { namespace: "default", name } });
    await client.create(CONFIG_MAPS, {
      metadata: { namespace: NAMESPACE, name: "labelled", labels: { "kube-test": "yes" } },
    });
    await until("both have theirs", () => one.size === 1 && labelled.size === 1);
    assert.deepEqual(parseKey(`default/${name}`), { namespace: "default", name });
    assert.ok(one.get(`default/${name}`));
    assert.equal(labelled.list(NAMESPACE).length, 1);
    await client.mergePatch(
      CONFIG_MAPS,
      { namespace: NAMESPACE, name: "labelled" },
      { metadata: { labels: null } },
      { fieldManager: "test" },
    );
    await until("what no longer matches is gone", () => labelled.size === 0);
  });

  it("relists when the history since its last event is gone from etcd, and reports what it missed", async () => {
    const clock = new ManualClock();
    const told: string[] = [];
    const metadata = (name: string) => ({ namespace: "default", name });
    await client.create(CONFIG_MAPS, { metadata: metadata("goes") });
    const onChange = (key: string) => void told.push(key);
    const cache = open({ type: CONFIG_MAPS, namespace: "default", name: "compacted", clock, onChange });
    await cache.start();
    await until("the watch is open", async () => (await metricOf("started", "compacted")) === 1);
    await controlPlane.stopApiServer("SIGKILL");
    // Its clock stands still, so it does not come back before all this has happened.
    await until("it waits to come back", async () => (await metricOf("error", "compacted")) === 1);
    told.length = 0;
    await controlPlane.startApiServer();
    await client.delete(CONFIG_MAPS, metadata("goes"));
    await client.create(CONFIG_MAPS, { metadata: metadata("comes") });
    const { metadata: latest } = await client.create(CONFIG_MAPS, { metadata: metadata("comes-too") });
    await compact(controlPlane, latest.resourceVersion ?? "");
    await controlPlane.stopApiServer("SIGKILL");
    await controlPlane.startApiServer();
    await until("it lists anew", async () => {
      await clock.advance(1_000);
      return (await metricOf("relisted", "compacted")) === 2;
    });
    assert.equal(await metricOf("gone", "compacted"), 1);
    assert.deepEqual(told.sort(), ["default/comes", "default/comes-too", "default/goes"]);
  });

  it("an idle stream ends, and a relist confirms that nothing changed", async () => {
    const cache = open({ type: NAMESPACES, name: "idle", watchSeconds: 4 });
    await cache.start();
    const openedMs = systemClock.elapsedMs();
    await until("three watches", async () => (await metricOf("started", "idle")) >= 3);
    const relisted = await metricOf("relisted", "idle");
    assert.ok(relisted <= (await metricOf("started", "idle")), "more than one list for each watch");
    assert.ok(cache.lastSeenAgeMs() < systemClock.elapsedMs() - openedMs - 1_000, "nothing was seen after the start");
  });
});

async function metricOf(metric: string, cache: string): Promise<number> {
  const values = (await registry.getSingleMetric(`quorate_watch_${metric}_total`)?.get())?.values ?? [];
  return values.filter(({ labels }) => labels.cache === cache).reduce((sum, { value }) => sum + value, 0);
}

/** etcd forgets what was before this revision, as the API server has it do every five minutes. */
async function compact(controlPlane: ControlPlane, revision: string): Promise<void> {
  const record = listRecords().find(({ name }) => name === controlPlane.name);
  assert.ok(record);
  const url = `http://127.0.0.1:${record.network.etcdPort}/v3/kv/compaction`;
  const response = await fetch(url, { method: "POST", body: JSON.stringify({ revision, physical: true }) });
  assert.equal(response.status, 200, await response.text());
}

/** After a full collection. */
function heapUsedMb(): number {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  return process.memoryUsage().heapUsed / 1024 / 1024;
}
