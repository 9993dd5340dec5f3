import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { after, before, describe, it } from "node:test";
import { originsOf } from "./api-servers.ts";
import { KubeClient } from "./client.ts";
import { CONFIG_MAPS } from "./core-types.ts";
import { startControlPlane, whyNoControlPlane } from "./testing/control-plane/index.ts";
import { until } from "./testing/until.ts";
import { WatchCache } from "./watch-cache.ts";

/** An address of the API server. After `losePower`, its connections stay open and carry nothing. */
async function hostBefore(url: string, t) {
  const sockets = new Set<Socket>();
  const host = { origin: "", isOn: true, losePower };
  function losePower() {
    host.isOn = false;
    for (const socket of sockets) socket.unpipe();
  }
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(url).port), new URL(url).hostname);
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ]) {
      sockets.add(from);
      from.on("error", () => {}).on("close", () => sockets.delete(from) && host.isOn && to.destroy());
      if (host.isOn) from.pipe(to);
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  host.origin = `https://127.0.0.1:${server.address().port}`;
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return host;
}

describe("a client that follows the API servers", { skip: whyNoControlPlane() ?? false, timeout: 300_000 }, () => {
  let controlPlane;
  before(async () => {
    controlPlane = await startControlPlane();
  });
  after(() => controlPlane?.stop());

  function follow(t, server: string, remembered: string[]) {
    const kubeconfig = `${controlPlane.kubeconfig}.follower`;
    writeFileSync(kubeconfig, readFileSync(controlPlane.kubeconfig, "utf8").replace(controlPlane.url, server));
    const [used, written] = [[], []];
    const log = { info: ({ to }) => used.push(to), debug() {}, warn() {} };
    const client = KubeClient.fromKubeconfig(kubeconfig, { log });
    const stop = new AbortController();
    const memory = { read: async () => remembered, write: async (origins) => void written.push(origins) };
    const following = client.followServers(memory, stop.signal);
    t.after(() => {
      stop.abort();
      return following;
    });
    return { client, used, written };
  }

  it("starts without its configured address, and takes requests and watches away from a dead server", async (t) => {
    const [configured, ...hosts] = await Promise.all([0, 1, 2, 3].map(() => hostBefore(controlPlane.url, t)));
    configured.losePower();
    const origins = hosts.map(({ origin }) => origin);
    const { client, used } = follow(t, configured.origin, origins);
    // Without its own probes, only the change of server can end a silent watch.
    const cache = new WatchCache({
      client,
      type: CONFIG_MAPS,
      namespace: "default",
      probeAfterMs: 1e6,
      watchSeconds: 1e3,
    });
    t.after(() => cache.stop());
    await cache.start();
    for (const name of ["first", "second"]) {
      hosts.find(({ origin }) => origin === used.at(-1)).losePower();
      const waiting = client.get(CONFIG_MAPS, { namespace: "default", name: "none" }, { timeoutMs: 120_000 });
      await controlPlane.kubectl(["create", "configmap", name]);
      assert.equal(await waiting, undefined);
      await until(`${name} in the cache`, () => cache.get(`default/${name}`));
    }
    assert.equal(used.at(-1), hosts.find(({ isOn }) => isOn).origin);
  });

  it("remembers what Kubernetes lists, and keeps its configured address with a single server", async (t) => {
    const slice = {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name: "kubernetes", namespace: "default" },
      addressType: "IPv4",
      endpoints: [{ addresses: ["192.0.2.1"] }],
      ports: [{ name: "https", port: 6443 }],
    };
    await controlPlane.kubectl(["apply", "-f", "-"], { input: JSON.stringify(slice) });
    const { client, used, written } = follow(t, controlPlane.url, []);
    await until("the list", () => written.length > 0);
    await client.readText("/version");
    assert.deepEqual([written, used], [[["https://192.0.2.1:6443"]], []]);
  });

  it("parses IPv6 addresses, and rejects invalid ones", () => {
    const endpoints = [{ addresses: ["fd00::2", "example.org/x"] }];
    assert.deepEqual(originsOf({ endpoints, ports: [{ port: 6443 }] }), ["https://[fd00::2]:6443"]);
    assert.deepEqual(originsOf({ endpoints: null, ports: null }), []);
  });
});
