import {
  GUESTS,
  type Guest,
  type GuestVolumeStatus,
  hadDisks,
  historyLead,
  isNewVolume,
  type LedgerEntry,
  type LedgerRun,
  MANAGERS,
  MIRROR_ANNOTATION,
  missingMirror,
  missingRun,
  missingSuccessors,
  releasesOf,
  uidsOf,
  volumesOf,
} from "../../crds/index.ts";
import { type Lease, patch } from "../../lib/kube/index.ts";
import { entriesIn, reportsOf } from "../ha/index.ts";
import { apart, type Controller, type Work } from "../runtime/index.ts";
import { markProvisioned } from "./controller.ts";

/**
 * After an etcd restore, corrects a Guest's run number, last node and mirror annotation from the ledger that each agent
 * keeps on its host. Agents refuse to start the guest until then.
 */
export function ledgersController(): Controller<never, Record<never, never>> {
  return {
    name: "ledgers",
    reads: {
      leases: (lease) => JSON.stringify(lease === undefined ? [[], []] : [entriesIn(lease), migratingIn(lease)]),
      guests: (guest) => (guest === undefined ? "" : comparedFields(guest)),
    },
    gather: {},
    plan: ({ guests, leases }) => {
      const entries = leases.flatMap(entriesIn);
      const facts = { entries, guests, migrating: leases.flatMap(migratingIn) };
      return { work: apart(...(entries.length === 0 ? [] : guests.flatMap((guest) => repair(guest, facts) ?? []))) };
    },
  };
}

function migratingIn(lease: Lease): string[] {
  return (reportsOf(lease) ?? []).flatMap(({ guest, phase, isHeld }) => (isHeld && phase !== "Ended" ? guest : []));
}

interface Facts {
  readonly entries: readonly LedgerEntry[];
  readonly guests: readonly Guest[];
  /** The names of the guests in a live migration. */
  readonly migrating: readonly string[];
}

function comparedFields(guest: Guest): string {
  const { metadata, status } = guest;
  const mirror = [metadata.annotations?.[MIRROR_ANNOTATION], releasesOf(guest)];
  const run = [status?.run?.number, status?.historyTime, status?.lastNodeName];
  return JSON.stringify([metadata.uid, status?.adoptedFrom, run, hadDisks(guest), mirror]);
}

/**
 * Gives a Guest the disks' UID, run number or mirror ID that an etcd restore erased, from the records (ledgers) that agents
 * keep on their hosts. A resourceVersion precondition keeps the write from replacing a newer value.
 */
function repair(guest: Guest, { entries, guests, migrating }: Facts): Work | undefined {
  const { uid, resourceVersion } = guest.metadata;
  // A faulty agent must not give a Guest the disks and recovery points of another.
  const isFree = (claimed: string) => guests.every((other) => !uidsOf(other).includes(claimed));
  const successors = missingSuccessors(guest, entries).filter(isFree);
  if (successors.length > 0) {
    const status = { adoptedFrom: [...(guest.status?.adoptedFrom ?? []), ...successors] };
    return patch(GUESTS, guest.metadata, { metadata: { uid, resourceVersion }, status }, MANAGERS.guests, "status");
  }
  const run = missingRun(guest, entries);
  if (run !== undefined) {
    const lead = historyLead(run, guest.status);
    // Within the current history, a higher number would make a live migration's reserved run look like a past one.
    if (lead === 0 && migrating.includes(guest.metadata.name)) return undefined;
    // A guest that has run has disks. Record that first, or its next start could create empty ones on another node.
    if (!hadDisks(guest) && volumesOf(guest).length > 0) return markProvisioned(guest);
    const startTime = guest.status?.startTime ?? null;
    const volumes = listedVolumes(guest, run)?.map((volume) => withMove(withNode(volume, run), run, lead > 0));
    const { nodeName: lastNodeName, number, historyTime = null, fork = null } = run;
    // The Guest's fork is void if it belongs to a history that is being abandoned.
    const history = { historyTime, ...((fork || lead > 0) && { fork }) };
    const status = { lastNodeName, run: { number, startTime }, ...history, ...(volumes && { volumes }) };
    return patch(GUESTS, guest.metadata, { metadata: { uid, resourceVersion }, status }, MANAGERS.guests, "status");
  }
  const mirrorId = missingMirror(guest, entries);
  if (mirrorId === undefined) return undefined;
  const metadata = { uid, resourceVersion, annotations: { [MIRROR_ANNOTATION]: mirrorId } };
  return patch(GUESTS, guest.metadata, { metadata }, MANAGERS.mirrors);
}

/** A Guest that was backed up before its first start lists no volumes, although the ledger may place some. */
function listedVolumes(guest: Guest, { moved, volumes }: LedgerRun): readonly GuestVolumeStatus[] | undefined {
  const isPlaced =
    moved?.some(({ moveCount }) => moveCount > 0) || volumes?.some(({ lastNodeName }) => lastNodeName !== undefined);
  if (guest.status?.volumes?.length || !isPlaced) return guest.status?.volumes;
  return volumesOf(guest).flatMap(({ name, storageName, size }) =>
    isNewVolume(guest, name) ? [] : { name, storageName, size },
  );
}

/** A restored spec can list a volume that the guest has left on another node, or lack one that it has used since. */
function withNode(volume: GuestVolumeStatus, { volumes = [] }: LedgerRun): GuestVolumeStatus {
  const placed = volumes.find(({ name }) => name === volume.name);
  if (placed === undefined) return volume;
  const { lastNodeName: restoredNode, detached, unused, ...following } = volume;
  const { lastNodeName } = placed;
  const isDetached = placed.detached || (detached && lastNodeName === restoredNode);
  return {
    ...following,
    ...(lastNodeName && { lastNodeName }),
    ...(isDetached && { detached: true }),
    ...(unused && placed.unused && { unused }),
  };
}

/** @param isLater the ledger has a later history than the Guest, whose moves may belong to an abandoned one */
function withMove(volume: GuestVolumeStatus, { moved = [] }: LedgerRun, isLater: boolean): object {
  const { moveCount: count = 0, movedInRun: _, ...unmoved } = volume;
  const known = moved.find(({ name }) => name === volume.name);
  const isAbandoned = isLater && count > 0 && known?.storageName !== volume.storageName;
  if (known === undefined || !(known.moveCount > count || isAbandoned)) return volume;
  return { ...unmoved, ...(known.moveCount > 0 ? known : { storageName: known.storageName }) };
}
