import { randomBytes } from "node:crypto";
import { CLUSTER_NODES, findCondition, GUESTS, MIGRATIONS, type Migration } from "../crds/index.ts";
import type { KubeApi } from "../kube/index.ts";
import type { Clock } from "../lib/clock.ts";
import { QuorateError } from "../lib/errors.ts";
import { duration, progressText } from "./age.ts";
import { notFound } from "./failures.ts";
import type { Printer } from "./printer.ts";

export interface MigrateRequest {
  readonly namespace: string;
  readonly guest: string;
  readonly target: string;
  /** Stop, move, start, also where the guest could move live. */
  readonly relocate: boolean;
  /** Take it from its dead node, if the copy on the target is no older than this. */
  readonly acceptDataAgeMs?: number | undefined;
}

type Api = Pick<KubeApi, "get" | "create">;

/**
 * Creates a Migration; undefined when the guest is on the target already.
 * @throws QuorateError GuestNotFound, ClusterNodeNotFound
 */
export async function createMigration(client: Api, request: MigrateRequest): Promise<Migration | undefined> {
  const { namespace, guest, target, relocate, acceptDataAgeMs } = request;
  const [found, node] = await Promise.all([
    client.get(GUESTS, { namespace, name: guest }),
    client.get(CLUSTER_NODES, { namespace, name: target }),
  ]);
  if (found === undefined) throw notFound("Guest", "guests", guest, namespace);
  if (node === undefined) throw notFound("ClusterNode", "clusternodes", target, namespace);
  if (found.status?.nodeName === target) return undefined;
  const name = `${guest}-${randomBytes(4).toString("hex")}`;
  // The API server fills in the rest.
  const spec = {
    guestName: guest,
    targetNodeName: target,
    ...(relocate ? { mode: "Relocate" } : {}),
    ...(acceptDataAgeMs === undefined ? {} : { force: { acceptDataAgeSeconds: Math.floor(acceptDataAgeMs / 1000) } }),
  } as Migration["spec"];
  return client.create(MIGRATIONS, { metadata: { name, namespace }, spec }, { fieldManager: "kubectl-quorate" });
}

const LOOK_EVERY_MS = 1_000;

/**
 * Follows a migration until it ended, printing what changes.
 * @throws QuorateError MigrationFailed with its reason; MigrationDeleted when somebody removed it
 */
export async function watchMigration(
  client: Pick<KubeApi, "get">,
  migration: Migration,
  printer: Printer,
  clock: Clock,
): Promise<void> {
  const { name, namespace = "" } = migration.metadata;
  const beganMs = clock.elapsedMs();
  let told = "";
  for (;;) {
    const now = await client.get(MIGRATIONS, { namespace, name });
    if (now === undefined) {
      const { guestName } = migration.spec;
      const where = `kubectl quorate why ${guestName} -n ${namespace} says where the guest is`;
      throw new QuorateError("MigrationDeleted", `Migration "${name}" was deleted, which cancels it; ${where}`);
    }
    const { status, reason, message } = findCondition(now, "Succeeded") ?? {};
    const took = duration(clock.elapsedMs() - beganMs);
    if (status === "True") {
      printer.line(
        `${now.spec.guestName} is on ${now.spec.targetNodeName} after ${took}${standstill(now)}${dataAge(now)}`,
      );
      return;
    }
    if (status === "False")
      throw new QuorateError("MigrationFailed", `Migration "${name}" failed after ${took}: ${reason}: ${message}`);
    const text = stateText(now);
    if (now.status?.progress !== undefined) printer.progress(text);
    else if (text !== told) printer.line(text);
    told = text;
    await clock.sleep(LOOK_EVERY_MS);
  }
}

/** One line about a migration that has not ended. */
function stateText(migration: Migration): string {
  const { state = "Pending", progress } = migration.status ?? {};
  const detail = progress === undefined ? findCondition(migration, "Succeeded")?.message : progressText(progress);
  return `${migration.metadata.name}: ${state}${detail === undefined ? "" : `: ${detail}`}`;
}

/** For a person who no longer wants to watch. */
export function howToCancel({ metadata: { name, namespace } }: Migration): string {
  return `Migration ${name} goes on; to cancel it: kubectl delete migration ${name} -n ${namespace}`;
}

function standstill({ status }: Migration): string {
  const still = status?.downtimeMilliseconds;
  return still === undefined ? "" : `; it stood still for ${still < 1000 ? `${still} ms` : duration(still)}`;
}

function dataAge({ status }: Migration): string {
  const age = status?.ageOfDataSeconds;
  return age === undefined ? "" : `; its data were ${duration(age * 1000)} old`;
}
