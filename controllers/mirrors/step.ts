/** The roles of one mirrored guest at this site (docs/internals/mirror-protocol.md, mirror.pml). Pure. */
import type { MirrorPhase, MirrorRole, MirrorRun, MirrorVolumes, PeerStatement } from "../../crds/index.ts";

export interface RoleState {
  /** Absent while it is not known what this site is. */
  readonly phase: MirrorPhase | undefined;
  readonly epoch: number;
  /** After a handover was given up, it stays, so that the same one is not begun again. */
  readonly handover: string | undefined;
  /** This site is known to be the only primary. */
  readonly isConfirmed?: true;
  /** It has just become the primary, with the copy that it holds. */
  readonly isFromCopy?: true;
}

export interface Facts {
  readonly peer: PeerStatement | undefined;
  /** The peer said that after the last restart, restore and promotion here. */
  readonly isFresh: boolean;
  /** No node has a process of the guest, or will start one. */
  readonly isAtRest: boolean;
  readonly hasGuest: boolean;
  readonly runs: boolean;
  /** The Guest was just adopted, and its agent has not reported whether it runs. */
  readonly isUnreported?: boolean;
  /** The node on which the Guest was adopted, while the record is new. A Promotion would have nothing to prepare. */
  readonly adoptedOn?: string | undefined;
  /** This site was the undisputed primary of this epoch when an earlier record was deleted. 0: there was none. */
  readonly endedEpoch: number;
  /** What the volumes of all nodes record. */
  readonly volumes: readonly MirrorVolumes[];
  /** Those on the node that sends or receives. */
  readonly held: MirrorVolumes | undefined;
  readonly sent: MirrorRun | undefined;
  readonly hasFailed: boolean;
  /** The guest has not run here since this site took over its copy. */
  readonly hasNotRun: boolean;
  /**
   * The peer asks for the guest, and has got a run since. So the link works, and little is left to send. Its turn to
   * stop has come.
   */
  readonly handover: string | undefined;
  /** A Mirror here has a guest that was never mirrored. */
  readonly isFirst: boolean;
  /** A person says that the peer does not run the guest. */
  readonly isWithoutPeer: boolean;
  /** An unplanned Promotion, confirmed and checked. */
  readonly isSeized: boolean;
  /** The peer has answered that Promotion. */
  readonly isPeerUp: boolean;
  /** A Promotion has put the Guest in place, and its turn has come. */
  readonly isPrepared: boolean;
}

const PRIMARY: ReadonlySet<MirrorPhase> = new Set(["Promoting", "Active", "Stopping", "Sending"]);

export function roleOf(phase: MirrorPhase | undefined): MirrorRole | undefined {
  return phase && (PRIMARY.has(phase) ? "Primary" : "Standby");
}

/** Only a restore or two unplanned promotions lead here. Nobody knows whose data count, so a person decides. */
export function isTie({ phase, epoch }: Pick<RoleState, "phase" | "epoch">, peer: PeerStatement | undefined): boolean {
  return roleOf(phase) === "Primary" && peer?.role === "Primary" && peer.epoch === epoch;
}

type Change = Partial<RoleState> | undefined;

/** One change at a time: each is stored before the next is decided. */
export function step(now: RoleState, facts: Facts): RoleState {
  const change =
    catchUp(now, facts) ??
    yieldToPeer(now, facts) ??
    promoteUnplanned(now, facts) ??
    RULES[now.phase ?? "Unknown"](now, facts);
  const next = { ...now, ...change };
  return change === undefined && isConfirmed(now, facts) ? { ...next, isConfirmed: true } : next;
}

/** The record is from a backup, or was lost. The volumes know better. */
function catchUp({ epoch }: RoleState, { volumes, runs, isUnreported, adoptedOn, endedEpoch }: Facts): Change {
  const [newest] = volumes.toSorted(
    (a, b) => (b.epoch ?? 0) - (a.epoch ?? 0) || Number(b.role === "Primary") - Number(a.role === "Primary"),
  );
  if (newest?.epoch === undefined || newest.epoch <= epoch) return undefined;
  // Promoting would stop a guest that runs.
  if (newest.role === "Primary" && isUnreported) return {};
  const isInPlace = runs || endedEpoch === newest.epoch || adoptedOn === newest.name;
  const phase = newest.role !== "Primary" ? "Demoting" : isInPlace ? "Active" : "Promoting";
  return { phase, epoch: newest.epoch, handover: undefined };
}

/** The peer has the higher epoch. */
function yieldToPeer({ phase, epoch }: RoleState, { peer, isFresh, hasGuest, endedEpoch, runs, held }: Facts): Change {
  if (peer?.role === undefined || peer.epoch <= epoch) return undefined;
  // A new record has epoch 0, which says nothing. A guest that runs has a node that will tell the epoch of its disks.
  if (phase === undefined && endedEpoch >= peer.epoch) return { phase: "Active", epoch: endedEpoch };
  if (phase === undefined && runs && held === undefined) return undefined;
  const isStandby = roleOf(phase) === "Standby" || (phase === undefined && !hasGuest);
  if (peer.role === "Primary")
    return {
      phase: isStandby && phase !== "Demoting" ? "Following" : "Demoting",
      epoch: peer.epoch,
      handover: undefined,
    };
  if (isStandby || !isFresh) return undefined;
  // A standby follows an epoch only if this site had it. So it is this record that is old.
  if (peer.phase === "Following") return { phase: phase === "Promoting" ? phase : "Active", epoch: peer.epoch };
  return { phase: "Demoting", epoch: peer.epoch - 1, handover: undefined };
}

function promoteUnplanned(now: RoleState, facts: Facts): Change {
  const { phase, epoch } = now;
  const { isSeized, peer } = facts;
  if (!isSeized || phase === "Demoting" || phase === "Releasing") return undefined;
  const confirmed = isOnConfirmation(facts) && { isConfirmed: true as const };
  if (isTie(now, peer)) return { epoch: epoch + 1, ...confirmed };
  // A higher epoch would hide a promotion at the peer.
  if (roleOf(phase) === "Primary") return undefined;
  return {
    phase: "Promoting",
    epoch: Math.max(epoch + 1, peer?.epoch ?? 0),
    handover: undefined,
    isFromCopy: true,
    ...confirmed,
  };
}

/** A peer that answers is not off, whatever a person has confirmed. It is waited for until it has given way. */
function isOnConfirmation({ isSeized, isPeerUp }: Facts): boolean {
  return isSeized && !isPeerUp;
}

function isConfirmed(now: RoleState, facts: Facts): boolean {
  const { peer, isFresh, isWithoutPeer, sent, volumes } = facts;
  if (roleOf(now.phase) !== "Primary" || isTie(now, peer)) return false;
  if (isWithoutPeer || isOnConfirmation(facts)) return true;
  // A peer that does not know the guest, and never got it, cannot run it. Only the disks remember a run of a lost
  // record.
  const wasSent = now.epoch > 1 || sent !== undefined || volumes.some(({ epoch = 0 }) => epoch > 0);
  const hasNothing = peer?.role === undefined && peer?.running !== true && !wasSent;
  return isFresh && (hasNothing || peer?.phase === "Released" || peer?.phase === "Following");
}

const RULES: Readonly<Record<MirrorPhase | "Unknown", (now: RoleState, facts: Facts) => Change>> = {
  Unknown: (_, { isFirst, isWithoutPeer }) =>
    isFirst || isWithoutPeer ? { phase: "Active", epoch: 1, isConfirmed: true } : undefined,
  Promoting: (now, facts) => {
    if (facts.isPrepared) return { phase: "Active" };
    // No Promotion wanted the guest here, and the peer wants it back. It has not run, so nothing is sent.
    return isAsked(now, facts) && facts.isAtRest && facts.hasNotRun
      ? { phase: "Releasing", epoch: now.epoch + 1, handover: undefined }
      : undefined;
  },
  Active: (now, facts) => {
    const { handover, hasFailed } = facts;
    const begins = isAsked(now, facts) && handover !== undefined && handover !== now.handover && !hasFailed;
    return begins ? { phase: "Stopping", handover } : undefined;
  },
  Stopping: (now, facts) => giveUp(now, facts) ?? (facts.isAtRest ? { phase: "Sending" } : undefined),
  Sending: (now, facts) => {
    const isSent = facts.sent?.handover === now.handover && facts.sent?.epoch === now.epoch;
    // The point of no return.
    return giveUp(now, facts) ?? (isSent && facts.isFresh ? { phase: "Releasing", epoch: now.epoch + 1 } : undefined);
  },
  Demoting: (_, { isAtRest }) => (isAtRest ? { phase: "Following" } : undefined),
  Releasing: (now, facts) => {
    const { isAtRest, held } = facts;
    if (!isAtRest) return undefined;
    // If the host with the disks is lost, an unplanned Promotion at the peer ends the wait.
    return held?.role === "Standby" && held.epoch === now.epoch ? { phase: "Released" } : follow(now, facts);
  },
  Released: (now, facts) => follow(now, facts) ?? take(now, facts),
  Following: take,
};

function follow({ epoch }: RoleState, { peer }: Facts): Change {
  return peer?.role === "Primary" && peer.epoch === epoch ? { phase: "Following", handover: undefined } : undefined;
}

function isAsked({ epoch }: RoleState, { peer, isFresh }: Facts): boolean {
  return isFresh && peer?.role === "Standby" && peer.request !== undefined && peer.epoch === epoch;
}

function giveUp(_: RoleState, { peer, hasFailed }: Facts): Change {
  return hasFailed || peer?.request === undefined ? { phase: "Active" } : undefined;
}

/** The peer has given the guest up. Without a Promotion here, it stays stopped. */
function take({ epoch }: RoleState, { peer, held, isFresh }: Facts): Change {
  if (!isFresh || peer?.phase !== "Released" || peer.epoch <= epoch || held?.snapshotName === undefined)
    return undefined;
  // A peer that gives back what it never ran has sent nothing, and the copy here may be an old one.
  const hasAll =
    peer.snapshotName === undefined
      ? Date.parse(held.sourceDataTime ?? held.dataTime ?? "") >= Date.parse(peer.dataTime ?? "")
      : held.snapshotName === peer.snapshotName;
  return hasAll ? { phase: "Promoting", epoch: peer.epoch, handover: undefined, isFromCopy: true } : undefined;
}
