/** Gives the live migration protocol its access to Guests, Migrations and Leases. */
import {
  bytesOf,
  GUESTS,
  type Guest,
  HA_RESOURCES,
  implicitResource,
  isAgentOf,
  MIGRATIONS,
  type Migration,
  MOVES_ANNOTATION,
  nodeLeaseName,
  parseMoves,
} from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ConflictError, LEASES, leaseHolder } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import type { GuestWatch } from "../../guests/drivers/index.ts";
import { patchStatus } from "../../runtime/index.ts";
import type { Records } from "./parts.ts";
import { runOf } from "./parts.ts";
import type { Limits, Move } from "./types.ts";

export interface ClusterRecordsOptions
  extends Pick<NodeContext, "node" | "namespace" | "client" | "clock">,
    Pick<Records, "announce"> {
  readonly guests: Pick<GuestWatch, "observe" | "running" | "prepareArrival">;
  readonly caches: Pick<NodeCaches, "isAdopted" | "guest">;
  readonly migration: (uid: string) => Migration | undefined;
  readonly isArmed: () => boolean;
  readonly goesDown: () => boolean;
  /** The other members of this host's corosync, if that is quorate. */
  readonly members: () => readonly string[];
}

const DOWNTIME_MS = 100;
const ARMING_MS = 10_000;
const RESERVE_ATTEMPTS = 5;

export function clusterRecords(
  context: ContextOf<ClusterRecordsOptions>,
  collaborators: Collaborators<ClusterRecordsOptions>,
): Records {
  const options = { ...context, ...collaborators };
  const { namespace, client, caches, announce, guests } = options;
  return {
    announce,
    refresh: () => guests.observe(),
    hasProcess: (name) => guests.running(name) !== false,
    prepareArrival: (guest) => guests.prepareArrival(guest),
    guest: (name) => caches.guest(name),
    whyCannotReceive: (move) => whyCannotReceive(move, options),
    readGuest: (name) => client.get(GUESTS, { namespace, name }),
    reserve: (guest, run) => reserve(guest, run, options),
    readLease: async (of) => {
      const lease = await client.get(LEASES, { namespace, name: nodeLeaseName(of) });
      const isHeld = lease !== undefined && isAgentOf(of, leaseHolder(lease));
      return { isHeld, moves: parseMoves(lease?.metadata.annotations?.[MOVES_ANNOTATION]) };
    },
    limits: (migrationUid) => limitsOf(migrationUid, options),
    admit: (move) => admit(move, options),
  };
}

/** Sets `status.reservedRun`. Retries after a conflict, unless the Guest's spec, node or runs have changed. */
async function reserve(guest: Guest, reservedRun: number, options: ClusterRecordsOptions): Promise<void> {
  const basisOf = (each: Guest) =>
    [each.metadata.uid, each.metadata.generation, each.status?.nodeName, runOf(each), each.status?.reservedRun].join();
  const { name } = guest.metadata;
  let current: Guest | undefined = guest;
  for (let left = RESERVE_ATTEMPTS; left > 0 && current && basisOf(current) === basisOf(guest); left--) {
    try {
      const { resourceVersion } = current.metadata;
      return await patchStatus(options, GUESTS, current, { reservedRun }, { resourceVersion });
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
      current = await options.client.get(GUESTS, { namespace: options.namespace, name });
    }
  }
  throw new QuorateError("Aborted", `Guest "${name}" changed while its migration began; migrate it again`);
}

/** A Migration's downtime, bandwidth and transport settings. They are immutable, so a cached object will do. */
async function limitsOf(uid: string | undefined, options: ClusterRecordsOptions): Promise<Limits> {
  if (uid === undefined) return { downtimeMs: DOWNTIME_MS };
  const { client, namespace, migration } = options;
  const listed = async () => (await client.list(MIGRATIONS, { namespace })).items;
  const { spec } = migration(uid) ?? (await listed()).find(({ metadata }) => metadata.uid === uid) ?? {};
  if (spec === undefined) throw new QuorateError("Aborted", "its Migration was deleted");
  const { type, network, bandwidth, maxDowntimeMilliseconds: downtimeMs = DOWNTIME_MS } = spec;
  const rate = bandwidth === undefined ? {} : { bytesPerSecond: bytesOf(bandwidth) };
  return { downtimeMs, ...rate, ...(type && { type }), ...(network && { network }) };
}

function whyCannotReceive({ source }: Move, { caches, goesDown, members }: ClusterRecordsOptions): string | undefined {
  if (goesDown()) return "the host is shutting down";
  if (!members().includes(source)) return `the host has no quorum together with ${source}`;
  return caches.isAdopted() ? undefined : "its Cluster has not adopted the host";
}

/**
 * Checks that this node may receive a live migration, which requires the CRM's command. Unlike a start, it need not
 * check other nodes' Leases: the guest resumes here only after the source has given it up.
 */
async function admit(move: Move, options: ClusterRecordsOptions): Promise<Guest> {
  const { node, namespace, client, clock, isArmed } = options;
  const key = { namespace, name: move.guest };
  const [guest, resource] = await Promise.all([client.get(GUESTS, key), client.get(HA_RESOURCES, key)]);
  const refused = (why: string) => new QuorateError("Aborted", `${node} does not take Guest "${move.guest}": ${why}`);
  if (guest?.status?.nodeName !== move.source || guest.status.reservedRun !== move.run)
    throw refused("it has changed since the migration began");
  const { state, nodeName, targetNodeName, command } = (resource ?? implicitResource(guest)).status ?? {};
  if (state !== "Migrate" || command?.uid !== move.uid || nodeName !== move.source || targetNodeName !== node)
    throw refused("no command asks for this migration");
  const hindered = whyCannotReceive(move, options);
  if (hindered !== undefined) throw refused(hindered);
  // An HA guest needs an armed watchdog. Wait for the LRM, which arms it when it sees the migration command.
  const until = clock.elapsedMs() + ARMING_MS;
  while (resource !== undefined && !isArmed()) {
    if (clock.elapsedMs() > until) throw refused(`its watchdog is not armed; see ClusterNode "${node}"`);
    await clock.sleep(100);
  }
  return guest;
}
