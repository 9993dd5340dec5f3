import { REPLICATION_JOBS } from "../../crds/index.ts";
import { readCluster } from "../shared/cluster-view.ts";
import { clock, printProblem } from "../shared/command-line.ts";
import type { Connection } from "../shared/connection.ts";
import { forecastOf } from "../simulate/command.ts";
import { lostTargetText } from "../simulate/sync-targets.ts";

/** Warns of guests that would pause while one of these nodes is down, because it has their synchronous copy. */
export async function warnOfPauses({ client, namespace }: Connection, nodes: readonly string[]): Promise<void> {
  // Ignore read errors, so that a user who may not list ReplicationJobs can still start maintenance.
  const jobs = await client.list(REPLICATION_JOBS, { namespace }).catch(() => undefined);
  if (!jobs?.items.some(({ spec }) => spec.onTargetFailure === "Pause")) return;
  const view = await readCluster(client, namespace, clock.wallMs()).catch(() => undefined);
  if (view === undefined) return;
  for (const { metadata } of view.nodes.filter(({ metadata }) => nodes.includes(metadata.name)))
    for (const lost of forecastOf(view, { lose: [], drain: [metadata.name] }).lostTargets ?? [])
      printProblem(`warning: ${lostTargetText(lost)}`);
}
