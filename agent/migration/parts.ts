/** What both ends of a live migration need of their agent and of the cluster. */
import type { Guest, MoveReports } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Mark, Marks } from "./marks.ts";
import type { Limits, Mechanics, Move } from "./types.ts";

export interface Records {
  /** From the cache. */
  guest(name: string): Guest | undefined;
  /** Why this host must not go on receiving the guest. Asks no API server. */
  hindrance(move: Move): string | undefined;
  /** Asks the host what runs. */
  refresh(): Promise<void>;
  /** As the host said last. True if that is not known. */
  hasProcess(guest: string): boolean;
  /** See `GuestWatch.mayArrive`. */
  mayArrive(guest: Guest): Promise<void>;
  /** With quorum, as are all of the following. */
  readGuest(name: string): Promise<Guest | undefined>;
  /** Fails if the Guest has changed. */
  reserve(guest: Guest, run: number): Promise<void>;
  /** @returns `isHeld`: by the node's own agent */
  readLease(node: string): Promise<{ readonly isHeld: boolean; readonly moves: MoveReports | undefined }>;
  limits(migrationUid: string | undefined): Promise<Limits>;
  /** Renews this node's Lease with the present reports. Throws unless this agent holds it, and is quorate. */
  announce(signal: AbortSignal): Promise<void>;
  /** The target's start gate. */
  admit(move: Move): Promise<Guest>;
}

export interface MoveParts {
  readonly node: string;
  readonly namespace: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly marks: Marks;
  readonly mechanics: Mechanics;
  readonly records: Records;
  /** A report has changed. */
  readonly onChange: () => void;
}

export function runOf(guest: Guest | undefined): number {
  return guest?.status?.run?.number ?? 0;
}

/** The CRM has recorded the handover, or never will: the Guest has gone on without it. */
export function isOnRecord({ move, guestUid }: Mark, guest: Guest | undefined): boolean {
  return guest?.metadata.uid !== guestUid || guest.status?.nodeName !== move.source || runOf(guest) >= move.run;
}
