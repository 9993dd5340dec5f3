import { readFile, writeFile } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { KubeClient, type ServerMemory, serveHealth } from "../lib/kube/index.ts";
import { processLog } from "../lib/log.ts";
import { clusterClock } from "../lib/remote-clock.ts";
import { Controllers } from "./controllers.ts";
import { controllersElection, ELECTION_NAMESPACE } from "./election.ts";

const USAGE = `usage: quorate controllers [--namespace NAMESPACE] [--leader-election-namespace NAMESPACE] [--kubeconfig FILE] [--metrics-port PORT]
                           [--drain-image IMAGE]

The controllers of all clusters: membership, HA, replication, certificates. --namespace is where this program is installed. Run two; one
leads, the other watches and takes over. They choose by a Lease in the namespace for leader election [${ELECTION_NAMESPACE}], which must be the same
for all that run in a Kubernetes cluster. With --drain-image, the image of this program, cordons and drains of Kubernetes Nodes apply to guests.
`;

/**
 * Runs the controllers until SIGTERM or SIGINT. On exit, the leader releases its Lease for the next replica.
 * @param agents for benchmarks only: how often their simulated agents renew the node Leases
 */
export async function main(args: string[], agents: { leaseRenewalMilliseconds?: number } = {}): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      namespace: { type: "string", default: process.env.POD_NAMESPACE ?? "quorate-system" },
      "leader-election-namespace": { type: "string", default: ELECTION_NAMESPACE },
      kubeconfig: { type: "string" },
      "metrics-port": { type: "string", default: "8080" },
      "drain-image": { type: "string" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return;
  }
  const log = processLog("controllers");
  const clock = clusterClock;
  const client = KubeClient.fromKubeconfig(values.kubeconfig, { clock });
  const identity = process.env.POD_NAME ?? hostname();
  const parts = { client, clock, log, identity, releaseNamespace: values.namespace };
  const election = controllersElection({ ...parts, electionNamespace: values["leader-election-namespace"] });
  const controllers = new Controllers({ ...parts, ...agents, drainImage: values["drain-image"] });

  const stop = new AbortController();
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => stop.abort());
  void client.followServers(inPodFolder(identity), stop.signal);
  const health = await serveHealth({
    port: Number(values["metrics-port"]),
    health: { api: () => controllers.health() },
    ready: { caches: () => controllers.unready() },
  });
  await controllers.start();
  log.info({ instance: identity }, "watching; acts when it leads");
  stop.signal.addEventListener("abort", () => void election.stop());

  try {
    await election.run(async (signal) => {
      const epoch = election.epoch ?? 0;
      log.info({ epoch }, "leading");
      await controllers
        .lead({ identity, incarnation: `${epoch}`, mayAct: () => election.isLeading(), signal })
        .finally(() => log.info({ epoch }, "leading no more"));
    });
  } catch (error) {
    // Exit, so that Kubernetes restarts the pod. Meanwhile another controller replica becomes the leader.
    log.fatal({ err: error }, "a term ended with an error");
    process.exitCode = 1;
  }
  await controllers.stop();
  await health.close();
}

/** Stores the API server addresses in the pod's temporary directory, which survives container and node restarts. */
function inPodFolder(pod: string): ServerMemory {
  const file = join(tmpdir(), `quorate-api-servers-${pod}.json`);
  return {
    read: async () => JSON.parse(await readFile(file, "utf8")).map(String),
    write: (origins) => writeFile(file, JSON.stringify(origins), { mode: 0o600 }),
  };
}
