import { once } from "node:events";
import type { Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from "prom-client";
import { RecentMap } from "../recent-map.ts";
import http from "./node-http.ts";

/** The process's Prometheus registry. Metric names begin with `quorate_`; durations are in seconds. */
export const registry = new Registry();

export function counter<L extends string = never>(
  name: string,
  help: string,
  labelNames: readonly L[] = [],
): Counter<L> {
  return new Counter({ name, help, labelNames, registers: [registry] });
}

/** A counter with series for each guest or job. It drops the longest unused series, or deleted objects would pile up. */
export function objectCounter<L extends string>(
  name: string,
  help: string,
  labelNames: readonly L[],
): { inc(labels: Record<L, string>, value?: number): void } {
  const metric = counter(name, help, labelNames);
  const series = new RecentMap<string, Record<L, string>>((labels) => metric.remove(labels));
  return {
    inc(labels, value = 1) {
      series.set(labelNames.map((label) => labels[label]).join(), labels);
      metric.inc(labels, value);
    },
  };
}

/** Creates a gauge in the process's registry. @param collect sets its values at each scrape */
export function gauge<L extends string = never>(
  name: string,
  help: string,
  labelNames: readonly L[] = [],
  collect?: (gauge: Gauge<L>) => void,
): Gauge<L> {
  return new Gauge<L>({
    name,
    help,
    labelNames,
    registers: [registry],
    ...(collect === undefined
      ? {}
      : {
          collect() {
            collect(this);
          },
        }),
  });
}

/** @param buckets upper limits in seconds */
export function histogram<L extends string = never>(
  name: string,
  help: string,
  labelNames: readonly L[] = [],
  buckets: readonly number[] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60],
): Histogram<L> {
  return new Histogram({ name, help, labelNames, buckets: [...buckets], registers: [registry] });
}

/** Returns a description of the problem, or undefined if healthy. */
export type HealthCheck = () => string | undefined | Promise<string | undefined>;

export interface HealthServer {
  readonly port: number;
  close(): Promise<void>;
}

export interface HealthServerOptions {
  /** 0 takes any free port. */
  port: number;
  /** The address on which metrics and health checks are served. Default: all addresses. */
  host?: string;
  /** Liveness checks. A failure makes the kubelet restart the process. */
  health?: Record<string, HealthCheck>;
  /** Readiness checks, such as whether the caches are synced. */
  ready?: Record<string, HealthCheck>;
  /** The sampling interval of `nodejs_eventloop_lag_*`, which reports the interval plus the lag; default 10 ms. */
  lagEveryMs?: number;
}

/** The health server's connection limit: enough for the kubelet, a few scrapers and an administrator. */
export const MAX_CONNECTIONS = 32;
const CONNECTION_IDLES_MS = 30_000;

/** Serves /metrics, /healthz and /readyz in plain HTTP. @throws when the port is taken. */
export async function serveHealth(options: HealthServerOptions): Promise<HealthServer> {
  if (registry.getSingleMetric("process_cpu_seconds_total") === undefined)
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: options.lagEveryMs ?? 10 });
  const server = http.createServer((request, response) => {
    answer(request.url ?? "/", options)
      .catch((error: unknown) => ({ status: 500, type: "text/plain", body: `${String(error)}\n` }))
      .then(({ status, type, body }) => response.writeHead(status, { "content-type": type }).end(body))
      .catch(() => response.destroy());
  });
  server.requestTimeout = 10_000;
  server.setTimeout(CONNECTION_IDLES_MS);
  limitConnections(server);
  await once(server.listen(options.port, options.host), "listening");
  return { port: (server.address() as AddressInfo).port, close: () => closed(server) };
}

/** Caps the open connections. It closes the oldest, not the newest, so that the kubelet's probes still succeed. */
function limitConnections(server: Server): void {
  const open = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    open.add(socket);
    socket.once("close", () => open.delete(socket));
    if (open.size <= MAX_CONNECTIONS) return;
    const [oldest] = open;
    oldest?.destroy();
  });
}

async function answer(
  url: string,
  options: HealthServerOptions,
): Promise<{ status: number; type: string; body: string }> {
  switch (url.split("?", 1)[0]) {
    case "/metrics":
      return { status: 200, type: registry.contentType, body: await registry.metrics() };
    case "/healthz":
      return checked(options.health ?? {});
    case "/readyz":
      return checked(options.ready ?? {});
    default:
      return { status: 404, type: "text/plain", body: "there is /metrics, /healthz and /readyz\n" };
  }
}

async function checked(checks: Record<string, HealthCheck>): Promise<{ status: number; type: string; body: string }> {
  const results = await Promise.all(
    Object.entries(checks).map(async ([name, check]) => {
      const problem = await Promise.resolve()
        .then(check)
        .catch((error: unknown) => (error instanceof Error ? error.message : String(error)));
      return { name, problem };
    }),
  );
  const body = results.map(({ name, problem }) =>
    problem === undefined ? `ok   ${name}` : `FAIL ${name}: ${problem}`,
  );
  const failed = results.some(({ problem }) => problem !== undefined);
  return {
    status: failed ? 503 : 200,
    type: "text/plain",
    body: `${[...body, failed ? "failed" : "ok"].join("\n")}\n`,
  };
}

function closed(server: Server): Promise<void> {
  server.closeAllConnections();
  return new Promise((resolve) => server.close(() => resolve()));
}
