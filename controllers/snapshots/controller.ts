import {
  CLUSTERS,
  DATA_REMOVED,
  DATA_UNWANTED,
  findCondition,
  GUEST_SNAPSHOTS,
  GUESTS,
  type Guest,
  type GuestSnapshot,
  hadDisks,
  MANAGERS,
  withoutStandbys,
} from "../../crds/index.ts";
import {
  applyStatus,
  identityOf,
  type KubeApi,
  type KubeObject,
  NAMESPACES,
  patch,
  rfc3339,
} from "../../lib/kube/index.ts";
import { conditionsOf, conditionWrite } from "../conditions.ts";
import {
  apart,
  type CacheSnapshot,
  type Controller,
  clusterOf,
  inOrder,
  NOTHING,
  type Plan,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import { planPolicy } from "./policy.ts";

const FINALIZER = "quorate.dev/snapshot";
/** The delay before a deleted GuestSnapshot's data are destroyed. If its Guest is deleted meanwhile, they are kept. */
const ALONE_AFTER_MS = 5_000;

interface Facts {
  /** Guests confirmed not to be under deletion. Only their deleted GuestSnapshots may have their data destroyed. */
  readonly staying: ReadonlySet<string>;
}

export function snapshotsController(client: Pick<KubeApi, "get" | "list">): Controller<never, Facts> {
  return {
    name: "snapshots",
    reads: {
      guestSnapshots: true,
      snapshotPolicies: true,
      clusters: (cluster) => String(stays(cluster)),
      guests: (guest) =>
        JSON.stringify(guest && [stays(guest), guest.metadata.labels, guest.status?.nodeName, hadDisks(guest)]) ?? "",
    },
    gather: {
      // Deleting a GuestSnapshot must keep its data if its Guest, Cluster or namespace is being deleted too. Read these
      // from the API server, because the cache may not show their deletion yet.
      staying: async (snapshot) => {
        const { namespace } = snapshot;
        const [self, cluster, guests] = await Promise.all([
          client.get(NAMESPACES, { name: namespace }),
          client.get(CLUSTERS, { namespace, name: clusterOf(snapshot)?.metadata.name ?? "" }),
          client.list(GUESTS, { namespace }),
        ]);
        return new Set(
          stays(self) && stays(cluster) ? guests.items.filter(stays).map(({ metadata }) => metadata.name) : [],
        );
      },
    },
    plan: (snapshot, _, { wallMs }, facts) => planSnapshots(snapshot, wallMs, facts),
  };
}

export function planSnapshots(
  snapshot: CacheSnapshot,
  wallMs: number,
  { staying }: Partial<Facts>,
): Plan<never, Facts> {
  const { guestSnapshots: objects, snapshotPolicies: policies } = snapshot;
  const cluster = clusterOf(snapshot);
  const isUp = stays(snapshot.self) && stays(cluster);
  const guests = new Map(
    snapshot.guests.filter((guest) => isUp && stays(guest)).map((guest) => [guest.metadata.name, guest]),
  );
  const undecided = objects
    .filter((object) => !stays(object) && guests.has(object.spec.guestName) && !findCondition(object, DATA_UNWANTED))
    .map(aloneAt);
  if (staying === undefined && undecided.some((at) => at <= wallMs)) return { needs: ["staying"] };
  const planned = policies
    .filter((one) => isUp && stays(one))
    .map((one) =>
      planPolicy(one, withoutStandbys([...guests.values()], snapshot.guestMirrors), objects, {
        everyGuest: snapshot.guests,
        wallMs,
      }),
    );
  const times = [...undecided, ...planned.map(({ nextMs }) => nextMs)].filter((at) => at > wallMs);
  const brought = objects.map((object) => {
    const guest = guests.get(object.spec.guestName);
    const isAlone = staying?.has(object.spec.guestName) === true && aloneAt(object) <= wallMs;
    return stays(object)
      ? assign(object, guest, rfc3339(wallMs))
      : release(object, isLater(guest, object) ? undefined : guest, isAlone, rfc3339(wallMs));
  });
  return {
    work: apart(...brought, ...planned.map(({ work }) => work)),
    // Reconcile within ten minutes, because a step of the wall clock would make a longer timer miss its due time.
    requeueAfterMs: times.length === 0 ? undefined : Math.min(600_000, ...times.map((at) => at - wallMs)),
  };
}

/** Adds a GuestSnapshot's finalizer, then sets `status.nodeName`, which makes that node's agent take the snapshot. */
function assign(object: GuestSnapshot, guest: Guest | undefined, now: string): Work {
  const { finalizers = [] } = object.metadata;
  if (!finalizers.includes(FINALIZER)) return withFinalizers(object, [...finalizers, FINALIZER]);
  const nodeName = guest?.status?.nodeName;
  if (nodeName !== undefined) return show(object, nodeName, false, now);
  const message = `there is no Guest "${object.spec.guestName}", or it has no node`;
  const finding = { type: "Ready", status: "False", reason: "GuestNotFound", message } as const;
  return conditionWrite(GUEST_SNAPSHOTS, object, finding, MANAGERS.snapshots, now) ?? NOTHING;
}

/**
 * Handles a deleted GuestSnapshot: has the agent destroy its data, then removes the finalizer.
 * @param guest undefined if the Guest, Cluster or namespace is deleted too; the data is then kept
 */
function release(object: GuestSnapshot, guest: Guest | undefined, isAlone: boolean, now: string): Work {
  const { finalizers = [] } = object.metadata;
  if (!finalizers.includes(FINALIZER)) return NOTHING;
  const released = withFinalizers(
    object,
    finalizers.filter((one) => one !== FINALIZER),
  );
  if (findCondition(object, DATA_REMOVED)?.status === "True" || object.status?.nodeName === undefined) return released;
  const nodeName = guest?.status?.nodeName;
  if (nodeName !== undefined) return show(object, nodeName, isAlone || !!findCondition(object, DATA_UNWANTED), now);
  const note = `the snapshot stays on the disks of Guest "${object.spec.guestName}", because that, its Cluster or its namespace is deleted too`;
  return inOrder(
    released,
    recordEvent(note, { regarding: object, type: "Warning", reason: "SnapshotLeft", action: "Remove" }),
  );
}

function show(object: GuestSnapshot, nodeName: string, isUnwanted: boolean, now: string): Work {
  const { metadata, status } = object;
  if (status?.nodeName === nodeName && isUnwanted === !!findCondition(object, DATA_UNWANTED)) return NOTHING;
  const unwanted = {
    type: DATA_UNWANTED,
    status: "True",
    reason: "Deleted",
    message: "only the snapshot was deleted",
  } as const;
  const conditions = conditionsOf([unwanted], status?.conditions, metadata.generation, now);
  const own = { nodeName, ...(isUnwanted && { conditions }) };
  return applyStatus(GUEST_SNAPSHOTS, { metadata: identityOf(object), status: own }, MANAGERS.snapshots);
}

function withFinalizers({ metadata }: GuestSnapshot, finalizers: readonly string[]): Work {
  const { resourceVersion } = metadata;
  return patch(GUEST_SNAPSHOTS, metadata, { metadata: { resourceVersion, finalizers } }, MANAGERS.snapshots);
}

/** Whether the Guest was recreated after the GuestSnapshot's deletion began, and so does not own the snapshot. */
function isLater(guest: Guest | undefined, { metadata }: GuestSnapshot): boolean {
  return Date.parse(guest?.metadata.creationTimestamp ?? "") >= Date.parse(metadata.deletionTimestamp ?? "");
}

function aloneAt({ metadata }: GuestSnapshot): number {
  return Date.parse(metadata.deletionTimestamp ?? "") + ALONE_AFTER_MS;
}

function stays(object: KubeObject | undefined): boolean {
  return object !== undefined && object.metadata.deletionTimestamp === undefined;
}
