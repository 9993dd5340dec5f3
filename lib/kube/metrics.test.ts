import assert from "node:assert/strict";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import { MOST_RECENT } from "../recent-map.ts";
import { counter, type HealthCheck, MAX_CONNECTIONS, objectCounter, registry, serveHealth } from "./metrics.ts";

it("a counter by guest drops the series of deleted guests, and keeps counting for an active one", async () => {
  const runs = objectCounter("quorate_test_runs_total", "Counts runs.", ["guest"]);
  for (let i = 0; i < 2 * MOST_RECENT; i += 1) for (const guest of ["active", `deleted-${i}`]) runs.inc({ guest });
  const { values } = await registry.getSingleMetric("quorate_test_runs_total").get();
  assert.equal(values.length, MOST_RECENT);
  assert.equal(values.find(({ labels }) => labels.guest === "active").value, 2 * MOST_RECENT);
});

describe("the health server", () => {
  it("serves metrics, and the checks with what is wrong", async () => {
    counter("quorate_test_total", "Counts tests.", ["of"]).inc({ of: "server" });
    let problem: string | undefined = "not synced";
    const ready: Record<string, HealthCheck> = {
      cache: () => problem,
      broken: () => {
        if (problem !== undefined) throw new Error("the check itself failed");
        return undefined;
      },
    };
    const server = await serveHealth({ port: 0, host: "127.0.0.1", health: { loop: async () => undefined }, ready });
    try {
      const get = async (path: string) => {
        const response = await fetch(`http://127.0.0.1:${server.port}${path}`);
        return { status: response.status, body: await response.text() };
      };
      const metrics = (await get("/metrics")).body;
      assert.match(metrics, /^quorate_test_total\{of="server"\} 1$/m);
      assert.match(metrics, /^process_cpu_seconds_total /m);
      assert.deepEqual(await get("/healthz"), { status: 200, body: "ok   loop\nok\n" });
      const body = "FAIL cache: not synced\nFAIL broken: the check itself failed\nfailed\n";
      assert.deepEqual(await get("/readyz?verbose"), { status: 503, body });
      problem = undefined;
      assert.equal((await get("/readyz")).status, 200);
      assert.equal((await get("/secrets")).status, 404);
      await assert.rejects(serveHealth({ port: server.port, host: "127.0.0.1" }), /EADDRINUSE/);
    } finally {
      await server.close();
    }
  });

  it("stays responsive while a client opens many connections, and limits them", async () => {
    const server = await serveHealth({ port: 0, host: "127.0.0.1" });
    const sockets: Socket[] = [];
    try {
      const ends: Promise<unknown>[] = [];
      for (let i = 0; i < MAX_CONNECTIONS + 20; i++) {
        const socket = connect(server.port, "127.0.0.1");
        sockets.push(socket);
        socket.on("error", () => undefined);
        ends.push(new Promise((resolve) => socket.once("close", resolve)));
        await once(socket, "connect");
      }
      assert.equal((await fetch(`http://127.0.0.1:${server.port}/healthz`)).status, 200);
      await Promise.all(ends.slice(0, 21));
      assert.equal(sockets.filter((socket) => !socket.destroyed).length, MAX_CONNECTIONS - 1, "one was the question");
    } finally {
      for (const socket of sockets) socket.destroy();
      await server.close();
    }
  });
});

it("the documentation lists exactly the existing metrics", () => {
  const repository = join(import.meta.dirname, "../..");
  const registered = globSync("{agent,controllers,lib/kube}/**/*.ts", { cwd: repository })
    .filter((file) => !file.endsWith(".test.ts"))
    .flatMap((file) => [
      ...readFileSync(join(repository, file), "utf8").matchAll(
        /\b(?:counter|objectCounter|gauge|histogram)\(\s*"(quorate_\w+)"/g,
      ),
    ])
    .map(([, name]) => name);
  const page = readFileSync(join(repository, "docs/reference/metrics.md"), "utf8");
  const documented = page.matchAll(/^\| `(quorate_\w+)`/gm);
  assert.deepEqual([...documented].map(([, name]) => name).sort(), registered.sort());
});
