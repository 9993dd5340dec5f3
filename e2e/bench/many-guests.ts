/**
 * Many guests by the three policies of the example: what applying them, the removal of a node and edits of policies
 * cost.
 */

import { EXAMPLE_POLICIES, manyGuests as guestsOfExample } from "../../controllers/policies/testing/many-guests.ts";
import { GUESTS, HA_RESOURCES, type KubeObject, REPLICATION_JOBS, type ResourceType } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { QuorateError } from "../../lib/errors.ts";
import { type AskedRequest, countedBy, isWrite, nameOf } from "./audit-log.ts";
import { nodeNames } from "./many-clusters-objects.ts";
import { type PlayedCluster, withPlayedCluster } from "./played-cluster.ts";
import { machine, megabytes, number, printTable } from "./table.ts";

export interface ManyGuestsOptions {
  readonly nodes: number;
  readonly guests: number;
}

interface Step {
  readonly name: string;
  readonly seconds: number;
  /** The step's API requests, excluding Leases, whose count depends only on the duration. */
  readonly requests: readonly AskedRequest[];
  readonly rssBytes: number;
}

const RACKS = 4;
const WITHIN = "--timeout=20m";
const KUBECTL = { timeoutMs: 20 * 60_000 };

export async function manyGuests({ nodes, guests }: ManyGuestsOptions): Promise<void> {
  await withPlayedCluster({ nodes, services: 0, running: false }, async (cluster) => {
    const { namespace, controlPlane, empty } = cluster;
    const kubectl = (...args: string[]) => controlPlane.kubectl([...args, "-n", namespace], KUBECTL);
    const ready = () => kubectl("wait", "--for=condition=Ready", "hapolicies,replicationpolicies", "--all", WITHIN);
    const names = nodeNames({ nodes });
    for (let rack = 0; rack < RACKS; rack += 1)
      await kubectl("label", "clusternodes", ...names.filter((_, n) => n % RACKS === rack), `rack=r${rack}`);

    const steps = [
      await measure("apply", cluster, async () => {
        const items = [...EXAMPLE_POLICIES, ...guestsOfExample(guests)].map((object) => {
          return { ...object, metadata: { ...object.metadata, namespace } };
        });
        const input = JSON.stringify({ apiVersion: "v1", kind: "List", items });
        await controlPlane.kubectl(["apply", "-f", "-"], { ...KUBECTL, input });
        await ready();
      }),
      await measure("remove a node", cluster, async () => {
        await kubectl("delete", "clusternode", names.at(-1) ?? "", WITHIN);
        await ready();
      }),
      await measure("edit a schedule", cluster, async () => {
        await kubectl("patch", "replicationpolicy", "gold", "--type=merge", "-p", '{"spec":{"intervalSeconds":120}}');
        await untilFollowed(cluster, REPLICATION_JOBS, ({ spec }) => spec.intervalSeconds === 120, (guests / 3) * 2);
      }),
      await measure("edit HA", cluster, async () => {
        await kubectl("patch", "hapolicy", "default", "--type=merge", "-p", '{"spec":{"maxRestarts":3}}');
        await untilFollowed(cluster, HA_RESOURCES, ({ spec }) => spec.maxRestarts === 3, guests);
      }),
    ];
    const count = async (type: ResourceType) => (await cluster.client.list(type, { namespace })).items.length;
    const made = [await count(HA_RESOURCES), await count(REPLICATION_JOBS)];
    printTable(
      `many-guests: ${await count(GUESTS)} guests by ${EXAMPLE_POLICIES.length} policies on ${nodes} nodes; the policies made ${made[0]} HAResources and ${made[1]} ReplicationJobs; ${machine()}`,
      ["", ...steps.map(({ name }) => name)],
      rowsOf(steps, empty.rssBytes),
    );
  });
}

async function measure(name: string, cluster: PlayedCluster, work: () => Promise<void>): Promise<Step> {
  const { audit, controllers } = cluster;
  const [from, place] = [performance.now(), audit.place];
  await work();
  const seconds = (performance.now() - from) / 1000;
  process.stderr.write(`    ${name}: ${number(seconds)} s\n`);
  const requests = audit.since(place).filter(({ resource }) => resource !== "leases");
  return { name, seconds, requests, rssBytes: controllers.use().rssBytes };
}

type Followed = KubeObject & { readonly status?: { readonly observedGeneration?: number } };

/** Waits until so many objects have the new setting, and their controller has seen it. */
async function untilFollowed<T extends Followed>(
  { client, namespace }: PlayedCluster,
  type: ResourceType<T>,
  isNew: (object: T) => boolean,
  wanted: number,
): Promise<void> {
  const limit = performance.now() + KUBECTL.timeoutMs;
  while (performance.now() < limit) {
    const { items } = await client.list(type, { namespace });
    const done = items.filter((one) => isNew(one) && one.status?.observedGeneration === one.metadata.generation);
    if (done.length >= wanted) return;
    await systemClock.sleep(1_000);
  }
  throw new QuorateError("NotSteady", `fewer than ${wanted} ${type.plural} follow their policy`);
}

function rowsOf(steps: readonly Step[], emptyBytes: number): string[][] {
  const row = (what: string, of: (step: Step) => string | number) => [what, ...steps.map((step) => String(of(step)))];
  const writes = (who: (by: string) => boolean) => (step: Step) =>
    step.requests.filter((request) => isWrite(request) && who(request.by)).length;
  const isController = (by: string) => by.startsWith("quorate");
  const kinds = new Set(steps.flatMap(({ requests }) => countedBy(requests.filter(isWrite)).map(([name]) => name)));
  return [
    row("seconds", ({ seconds }) => number(seconds, 0)),
    row(
      "writes of the user",
      writes((by) => by !== "agents" && !isController(by)),
    ),
    row("writes of the controllers", writes(isController)),
    row(
      "writes of the agents",
      writes((by) => by === "agents"),
    ),
    row(
      "reads of the controllers",
      ({ requests }) =>
        requests.filter(({ verb, by }) => (verb === "get" || verb === "list") && isController(by)).length,
    ),
    row(`RSS of the controllers, MB (${megabytes(emptyBytes)} before)`, ({ rssBytes }) => megabytes(rssBytes)),
    ...[...kinds].map((kind) =>
      row(`  ${kind}`, ({ requests }) => requests.filter((one) => isWrite(one) && nameOf(one) === kind).length),
    ),
  ];
}
