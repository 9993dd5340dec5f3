import {
  ADOPT_ANNOTATION,
  CLUSTER_UID,
  type Cluster,
  type ClusterNode,
  chosenNodeOf,
  findCondition,
  GUESTS,
  type Guest,
  HA_RESOURCES,
  isAdopted,
  isJustCreated,
  MANAGERS,
  PROVISIONED_ANNOTATION,
  theCluster,
} from "../../crds/index.ts";
import { type KubeApi, LEASES, patch, rfc3339 } from "../../lib/kube/index.ts";
import { type AssignedStatus, bind } from "../binding.ts";
import { conditionWrite } from "../conditions.ts";
import {
  apart,
  attempt,
  type CacheSnapshot,
  type Controller,
  inOrder,
  type Moment,
  NOTHING,
  type Plan,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import { allocateVmids } from "./ids.ts";
import { decidePlaces, type Verdict, withGiven } from "./places.ts";
import { noteUsed, reservedBefore, usedBefore } from "./used-vmids.ts";

export interface GuestsFacts {
  /**
   * Read from the API server before anything is given: caches may be older than a failover, or than the number of
   * another guest.
   */
  readonly present: Pick<CacheSnapshot, "guests" | "resources" | "leases">;
}

/** While a guest has no node, everything that it may wait for is looked at this often. */
const REQUEUE_MS = 2_000;

/** Gives each guest its number and its first node. Later the CRM moves it. */
export function guestsController(client: Pick<KubeApi, "list">): Controller<never, GuestsFacts> {
  return {
    name: "guests",
    reads: { clusters: true, configMaps: true, guests: guestFingerprint, nodes: nodeFingerprint },
    gather: {
      present: async ({ namespace }) => {
        const [guests, resources, leases] = await Promise.all([
          client.list(GUESTS, { namespace }),
          client.list(HA_RESOURCES, { namespace }),
          client.list(LEASES, { namespace }),
        ]);
        return { guests: guests.items, resources: resources.items, leases: leases.items };
      },
    },
    plan: planGuests,
  };
}

function guestFingerprint(guest: Guest | undefined): string {
  const { metadata, spec, status } = guest ?? {};
  const { annotations = {}, uid, deletionTimestamp } = metadata ?? {};
  return JSON.stringify([uid, deletionTimestamp, annotations, spec, status?.nodeName, status?.vmid, status?.volumes]);
}

function nodeFingerprint(node: ClusterNode | undefined): string {
  return JSON.stringify([node?.spec.availability, node?.status?.state, node?.status?.sought]);
}

export function planGuests(
  snapshot: CacheSnapshot,
  _: undefined,
  { wallMs }: Pick<Moment, "wallMs">,
  { present }: Partial<GuestsFacts>,
): Plan<never, GuestsFacts> {
  const cluster = theCluster(snapshot.clusters, snapshot.config?.data?.[CLUSTER_UID]);
  // A restored Cluster takes its guests from the hosts, with a person's consent.
  if (cluster === undefined || !isAdopted(cluster)) return { work: NOTHING };
  const alive = [...snapshot.agents()].flatMap(([node, { liveness }]) => (liveness.state === "Alive" ? [node] : []));
  const now = { ...snapshot, ...present, cluster, wallMs, alive: new Set(alive) };
  const verdicts = decidePlaces(now);
  const gives = [...verdicts.values()].some((verdict) => "given" in verdict) || now.guests.some(lacksNumber);
  if (gives && present === undefined) return { needs: ["present"] };
  const wall = rfc3339(wallMs);
  return {
    work: apart(
      ...now.guests
        .filter((guest) => !isMarked(guest) && (guest.status?.volumes ?? []).length > 0)
        .map(markProvisioned),
      ...now.guests.filter((guest) => guest.status?.nodeName && chosenNodeOf(guest)).map(clearChoice),
      gives ? attempt(() => give(now, verdicts, wall)) : NOTHING,
      ...now.guests.flatMap((guest) => reportUnplaced(guest, verdicts.get(guest.metadata.name), wall)),
    ),
    ...(verdicts.size === 0 ? {} : { requeueAfterMs: REQUEUE_MS }),
  };
}

interface PlanContext extends CacheSnapshot {
  readonly cluster: Cluster;
}

/**
 * Binds guests and numbers them. A vmid is noted as used before a guest gets it, and stays reserved for that guest if
 * its own write is refused.
 * @throws QuorateError UsedVmidsUnreadable
 */
function give(now: PlanContext, verdicts: ReadonlyMap<string, Verdict>, wall: string): Work {
  const { cluster, guests } = now;
  const placed = new Map(
    [...verdicts].flatMap(([name, verdict]) => ("given" in verdict ? [[name, verdict.given]] : [])),
  );
  const after = guests.map((guest) => withGiven(guest, placed.get(guest.metadata.name) ?? {}));
  const before = reservedBefore(now);
  // Other software names its disks in the same way.
  const ofOthers = now.inventories.flatMap(({ status }) =>
    (status?.disks ?? []).flatMap(({ vmid, uid, role }) => (uid === undefined && role === "Own" ? vmid : [])),
  );
  const { vmids, used } = allocateVmids(
    after,
    cluster.spec.guestIds,
    [usedBefore(now), ...ofOthers].filter(Boolean).join(),
    before,
  );
  const held = new Set([...after.map(({ status }) => status?.vmid), ...vmids.values()]);
  const reserved = new Map(
    after.flatMap(({ metadata: { name, uid }, status }) => {
      // A guest may have to wait for its node again.
      const waits = status?.vmid === undefined && !held.has(before.get(uid));
      const vmid = vmids.get(name) ?? (waits ? before.get(uid) : undefined);
      return vmid === undefined ? [] : [[uid, vmid] as const];
    }),
  );
  const given = guests.flatMap((guest): Work[] => {
    const { name } = guest.metadata;
    const place = placed.get(name);
    if (place === undefined && !lacksNumber(guest)) return [];
    const vmid = place?.vmid ?? guest.status?.vmid ?? vmids.get(name);
    // Of two that ask for one number, the older one gets it. The next look says that to the other.
    if (vmid === undefined)
      return guest.spec.vmid === undefined ? reportUnplaced(guest, noVmidLeft(cluster), wall) : [];
    // Else its agent could make empty disks for it, before it is known that it has some.
    const hasDisks = place?.vmid !== undefined && (guest.spec.volumes ?? []).length > 0;
    if (hasDisks && !isMarked(guest)) return [markProvisioned(guest)];
    return [inOrder(bind(guest, { ...place, vmid }, MANAGERS.guests), ...placementEvent(guest, place))];
  });
  return inOrder(...noteUsed(used, reserved, now, MANAGERS.guests), apart(...given));
}

/** It has a node, as a guest that was bound by hand, and no number yet. */
function lacksNumber({ metadata, status }: Guest): boolean {
  return status?.nodeName !== undefined && status.vmid === undefined && metadata.deletionTimestamp === undefined;
}

function noVmidLeft({ spec: { guestIds } }: Cluster): Verdict {
  const message = `no vmid from ${guestIds.lower} to ${guestIds.upper - 1} is left that no guest ever had; widen Cluster.spec.guestIds, or choose one with spec.vmid`;
  return { reason: "NoVmidLeft", message };
}

function placementEvent(regarding: Guest, place: AssignedStatus | undefined): Work[] {
  if (place?.nodeName === undefined) return [];
  const note = `placed on ${place.nodeName}`;
  return [
    recordEvent(
      note,
      { regarding, type: "Normal", reason: "GuestPlaced", action: "Place" },
      { namespace: regarding.metadata.namespace, guest: regarding.metadata.name },
    ),
  ];
}

/** Why the guest has no node. Its agent says the condition later. */
function reportUnplaced(guest: Guest, verdict: Verdict | undefined, wall: string): Work[] {
  if (verdict === undefined || "given" in verdict) return [];
  const isRoutine = verdict.reason === "HostsAsked" && findCondition(guest, "Ready") === undefined;
  if (isRoutine && isJustCreated(guest, Date.parse(wall))) return [];
  const ready = { type: "Ready", status: "False", ...verdict } as const;
  const write = conditionWrite(GUESTS, guest, ready, MANAGERS.guests, wall);
  return write === undefined ? [] : [write];
}

/** The choice of a node holds once. After another loss of the status it could select old disks. */
function clearChoice({ metadata }: Guest): Work {
  const { uid, resourceVersion } = metadata;
  const consent = { metadata: { uid, resourceVersion, annotations: { [ADOPT_ANNOTATION]: uid } } };
  return patch(GUESTS, metadata, consent, MANAGERS.guests);
}

function isMarked({ metadata }: Guest): boolean {
  return metadata.annotations?.[PROVISIONED_ANNOTATION] !== undefined;
}

/** The guest has disks. The mark stays when its status is lost. */
function markProvisioned({ metadata }: Guest): Work {
  const { uid, resourceVersion } = metadata;
  const marked = { metadata: { uid, resourceVersion, annotations: { [PROVISIONED_ANNOTATION]: "true" } } };
  return patch(GUESTS, metadata, marked, MANAGERS.guests);
}
