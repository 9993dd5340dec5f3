/** Measures controller memory, writes and watch traffic of a large idle cluster: a real API server, fake agents. */

import {
  CLUSTER_NODES,
  CLUSTERS,
  findCondition,
  GUESTS,
  type Guest,
  HA_RESOURCES,
  type KubeObject,
  PROVISIONED_ANNOTATION,
  REPLICATION_JOBS,
  type ResourceType,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import type { KubeClient } from "../../lib/kube/index.ts";
import { type AskedRequest, type AuditLog, countedBy, isWrite } from "./audit-log.ts";
import { withPlayedCluster } from "./played-cluster.ts";
import type { ProcessUse } from "./processes.ts";
import { median, sum } from "./statistics.ts";
import { machine, megabytes, number, printTable } from "./table.ts";

export interface AtRestOptions {
  readonly nodes: number;
  readonly guests: number;
  /** The duration. Use whole minutes, because the jobs' runs are spread evenly over the minutes. */
  readonly seconds: number;
}

const COPIES = 2;
const WARM_UP_MS = 30_000;
const SAMPLE_MS = 5_000;
/** What the agent of a node watches. */
const WATCHED: readonly ResourceType<KubeObject>[] = [CLUSTERS, CLUSTER_NODES, GUESTS, HA_RESOURCES, REPLICATION_JOBS];

export async function atRest({ nodes, guests, seconds }: AtRestOptions): Promise<void> {
  await withPlayedCluster({ nodes, services: guests, running: true, copies: COPIES }, async (cluster) => {
    const { namespace, client, audit, controllers, empty } = cluster;
    await untilCalm(audit, guests);
    await untilSaid(client, namespace);
    const from = performance.now();
    const place = audit.place;
    const watched = new AbortController();
    const bytes = Promise.all(WATCHED.map((type) => bytesWatched(client, type, namespace, watched.signal)));
    const uses = [controllers.use()];
    while (performance.now() - from < seconds * 1000) {
      await systemClock.sleep(SAMPLE_MS);
      uses.push(controllers.use());
    }
    const [requests, span] = [audit.since(place), (performance.now() - from) / 1000];
    watched.abort();
    print({ nodes, guests, seconds: span }, { empty, uses, requests, bytes: await bytes });
    const { services, afterFence } = await cluster.loseNode();
    console.log(
      `a lost node's ${services} guests had their start commands ${number(afterFence / 1000)} s after its fence`,
    );
  });
}

/** Waits for the burst of writes that follows the agents' start. At rest, there are less than half as many. */
async function untilCalm(audit: AuditLog, guests: number): Promise<void> {
  for (let perSecond = Infinity; perSecond > 2 + guests / 100;) {
    const { place } = audit;
    await systemClock.sleep(WARM_UP_MS);
    const writes = audit.since(place).filter((request) => isWrite(request) && request.resource !== "leases");
    perSecond = (writes.length * 1000) / WARM_UP_MS;
    process.stderr.write(`    ${number(perSecond)} writes a second\n`);
  }
}

/** Waits until every Guest is provisioned and Ready. */
async function untilSaid(client: KubeClient, namespace: string): Promise<void> {
  for (;;) {
    const { items } = await client.list(GUESTS, { namespace });
    const isSaid = ({ metadata }: Guest) => metadata.annotations?.[PROVISIONED_ANNOTATION] !== undefined;
    if (items.every((guest) => isSaid(guest) && findCondition(guest, "Ready")?.status === "True")) return;
    await systemClock.sleep(1_000);
  }
}

/** Bytes of all events of a kind until the signal aborts, as one watcher gets them. */
async function bytesWatched(
  client: KubeClient,
  type: ResourceType<KubeObject>,
  namespace: string,
  signal: AbortSignal,
): Promise<number> {
  let bytes = 0;
  const { resourceVersion } = await client.list(type, { namespace, atMost: 1 });
  try {
    for await (const event of client.watch(type, { namespace, resourceVersion, timeoutSeconds: 3_600, signal }))
      bytes += JSON.stringify(event).length;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  return bytes;
}

interface Measured {
  /** The controllers' resource use before any cluster existed. */
  readonly empty: ProcessUse;
  readonly uses: readonly ProcessUse[];
  readonly requests: readonly AskedRequest[];
  /** The bytes sent to one watcher, for each kind in `WATCHED`. */
  readonly bytes: readonly number[];
}

function print({ nodes, guests, seconds }: AtRestOptions, { empty, uses, requests, bytes }: Measured): void {
  const writes = requests.filter(isWrite);
  const rate = (count: number) => number(count / seconds, 2);
  const ofLeases = writes.filter(({ resource }) => resource === "leases").length;
  const memory = (what: string, of: (use: ProcessUse) => number) => {
    const now = median(uses.map(of));
    return [what, megabytes(of(empty)), megabytes(now), megabytes(now - of(empty))];
  };
  const cpu = ((uses.at(-1)?.cpuSeconds ?? 0) - (uses[0]?.cpuSeconds ?? 0)) / seconds;
  printTable(
    `at-rest: ${nodes} nodes, ${guests} guests under HA, ${COPIES * guests} replication jobs, for ${number(seconds, 0)} s; ${machine()}`,
    ["memory of the controllers, MB", "no cluster", "with it", "more"],
    [
      memory("all of the process (RSS)", (use) => use.rssBytes),
      memory("without its program file", (use) => use.ownBytes),
    ],
  );
  printTable(
    "requests and what is sent",
    ["a second", ""],
    [
      ["writes without Leases", rate(writes.length - ofLeases)],
      ["writes with Leases", rate(writes.length)],
      ...countedBy(writes).map(([what, count]) => [`  ${what}`, rate(count)]),
      ["sent to the agent of each node, KB", number(sum(bytes) / seconds / 1024, 1)],
      ...WATCHED.map(({ plural }, i) => [`  ${plural}`, number((bytes[i] ?? 0) / seconds / 1024, 1)]),
      ["CPU of the controllers, % of one", number(cpu * 100)],
    ],
  );
}
