/**
 * A real Prometheus in the lab's network. It scrapes as the chart's ServiceMonitor would, and has the chart's alerts.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ensureHostPackages, type Lab } from "../lab/index.ts";

const ADDRESS = "127.0.0.1:9090";
const LONGEST_MS = 30 * 60_000;

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly values: readonly (readonly [time: number, value: string])[];
}

/** The dashboard's PromQL queries, for the examples' namespace. */
export function dashboardQueries(): string[] {
  const file = join(import.meta.dirname, "../../charts/quorate/files/dashboard.json");
  const { panels } = JSON.parse(readFileSync(file, "utf8")) as { panels: { targets?: { expr: string }[] }[] };
  return panels.flatMap(({ targets = [] }) =>
    targets.map(({ expr }) => expr.replaceAll("$namespace", "lab").replace("$__rate_interval", "1m")),
  );
}

/** Such a query has data only where there are two sites. */
export function isOfMirrors(query: string): boolean {
  return /quorate_(mirror|peer)_/.test(query);
}

/** Starts Prometheus for the lab's lifetime. @returns a function that runs a range query from the start until now */
export async function startPrometheus(lab: Lab): Promise<(query: string) => Promise<Series[]>> {
  await ensureHostPackages(undefined, ["prometheus"]);
  const folder = join(dirname(lab.kubeconfig), "prometheus");
  const job = (name: string, port: number) => ({
    job_name: name,
    honor_labels: true,
    static_configs: lab.hosts.map((host) => ({ targets: [`${host.address()}:${port}`], labels: { node: host.name } })),
  });
  const config = {
    global: { scrape_interval: "3s", evaluation_interval: "3s" },
    rule_files: [join(import.meta.dirname, "../../charts/quorate/files/alerts.yaml")],
    scrape_configs: [job("quorate-controllers", 8080), job("quorate-agent", 9808)],
  };
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "config.yaml"), JSON.stringify(config));
  const flags = [
    `--config.file=${folder}/config.yaml`,
    `--storage.tsdb.path=${folder}/data`,
    `--web.listen-address=${ADDRESS}`,
  ];
  lab.run("prometheus", flags, { timeoutMs: LONGEST_MS }).catch(() => {});
  const start = String(Date.now() / 1000);
  return async (query) => {
    const form = new URLSearchParams({ query, start, end: String(Date.now() / 1000), step: "3" });
    const { stdout } = await lab.run("curl", [
      "--silent",
      "--show-error",
      "--noproxy",
      "*",
      `http://${ADDRESS}/api/v1/query_range?${form}`,
    ]);
    const { data, error } = JSON.parse(stdout) as { data?: { result: Series[] }; error?: string };
    if (data === undefined) throw new Error(`${query}: ${error}`);
    return data.result;
  };
}
