/** Recovers Guests from the ledgers that hosts publish after an etcd restore. Agents start none of them until then. */
import {
  type Dispute,
  disputeOf,
  GUESTS,
  type Guest,
  type GuestVolumeStatus,
  hadDisks,
  LEDGER_ANNOTATION,
  type LedgerEntry,
  type LedgerRun,
  MANAGERS,
  MIRROR_ANNOTATION,
  missingMirror,
  missingSuccessors,
  nodeOfLease,
  parseLedger,
  releasesOf,
  uidsOf,
  volumesOf,
} from "../../crds/index.ts";
import { type Lease, patch } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import { reportsOf } from "../ha/index.ts";
import { apart, type Controller, type Work } from "../runtime/index.ts";
import { markProvisioned } from "./controller.ts";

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
      return { work: apart(...(entries.length === 0 ? [] : guests.flatMap((guest) => recover(guest, facts) ?? []))) };
    },
  };
}

const entriesIn = onceForEach(({ metadata: { name, annotations } }: Lease): readonly LedgerEntry[] =>
  nodeOfLease(name) === undefined ? [] : parseLedger(annotations?.[LEDGER_ANNOTATION]),
);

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

/** The next write of a Guest's recovery. A resourceVersion precondition keeps it from replacing a newer value. */
function recover(guest: Guest, { entries, guests, migrating }: Facts): Work | undefined {
  const { name, uid, resourceVersion } = guest.metadata;
  const write = (status: object) =>
    patch(GUESTS, guest.metadata, { metadata: { uid, resourceVersion }, status }, MANAGERS.guests, "status");
  // A faulty agent must not give a Guest the disks and recovery points of another.
  const isFree = (claimed: string) => guests.every((other) => !uidsOf(other).includes(claimed));
  const successors = missingSuccessors(guest, entries).filter(isFree);
  if (successors.length > 0) return write({ adoptedFrom: [...(guest.status?.adoptedFrom ?? []), ...successors] });
  const dispute = disputeOf(guest, entries);
  // A higher number would make a live migration's reserved run look like a past one.
  if (dispute?.is === "Abandoned" && migrating.includes(name)) return undefined;
  // A guest that has run has disks. Record that first, or its next start could create empty ones on another node.
  if (dispute && !hadDisks(guest) && volumesOf(guest).length > 0) return markProvisioned(guest);
  if (dispute) return write(resolution(guest, dispute));
  const mirrorId = missingMirror(guest, entries);
  if (mirrorId === undefined) return undefined;
  const metadata = { uid, resourceVersion, annotations: { [MIRROR_ANNOTATION]: mirrorId } };
  return patch(GUESTS, guest.metadata, { metadata }, MANAGERS.mirrors);
}

function resolution({ status = {} }: Guest, { is, run }: Dispute): object {
  const { number, nodeName, historyTime = null } = run;
  const startTime = status.startTime ?? null;
  switch (is) {
    // The CRM then chooses the node by the disks, as after any run. If that node is off, older data need consent.
    case "Later":
      return { lastNodeName: nodeName, run: { number, startTime }, historyTime, ...volumesIn(run, status.volumes) };
    // The abandoned disks must not pass for those of a run that the Guest has missed.
    case "Abandoned":
      return { run: { number: number + 1, startTime } };
    // Adoption finds the guest's process or its one newest disk, or else waits for `adopt --node`.
    case "Rival":
      return { nodeName: null, lastNodeName: null, historyTime };
  }
}

/** The volumes as they were in that run, followed by those that it no longer had. */
function volumesIn({ volumes = [], moved = [] }: LedgerRun, restored: readonly GuestVolumeStatus[] = []) {
  const remembered = volumes.map((volume) => {
    const isSame = ({ name }: GuestVolumeStatus) => name === volume.name;
    return { size: restored.find(isSame)?.size, ...volume, ...moved.find(isSame) };
  });
  const others = restored.filter(({ name }) => !volumes.some((volume) => volume.name === name));
  return remembered.length === 0 ? {} : { volumes: [...remembered, ...others] };
}
