/** The interfaces by which a live migration's source and target use the rest of the agent and the API server. */
import type { Guest, MoveReports } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import type { MigrationMark, MigrationMarks } from "./marks.ts";
import type { Limits, Mechanics, Move } from "./types.ts";

export interface Records {
  /** Finds the Guest in the cache. */
  guest(name: string): Guest | undefined;
  /** Why this host cannot receive the migration, such as a shutdown or lost quorum. Makes no API request. */
  whyCannotReceive(move: Move): string | undefined;
  /** Polls the state of the guests on this host. */
  refresh(): Promise<void>;
  /** Whether the guest had a process at the last poll. True if unknown. */
  hasProcess(guest: string): boolean;
  /** Saves an incoming guest's volume list on this host, or a stale list there would override Guest.status. */
  prepareArrival(guest: Guest): Promise<void>;
  /** Reads the current Guest from the API server, bypassing all caches. */
  readGuest(name: string): Promise<Guest | undefined>;
  /** Sets `Guest.status.reservedRun` to the run number for the migration's target. Fails if `guest` is stale. */
  reserve(guest: Guest, run: number): Promise<void>;
  /** Reads a node's Lease, bypassing all caches. `isHeld` means that the node's own agent holds it. */
  readLease(node: string): Promise<{ readonly isHeld: boolean; readonly moves: MoveReports | undefined }>;
  limits(migrationUid: string | undefined): Promise<Limits>;
  /** Publishes the migrations' phases by renewing this node's Lease. Throws without the Lease or without quorum. */
  announce(signal: AbortSignal): Promise<void>;
  /** Returns the current Guest if this node may receive it, and throws otherwise. */
  admit(move: Move): Promise<Guest>;
}

export interface MoveParts extends Pick<NodeContext, "node" | "namespace" | "clock" | "log"> {
  readonly marks: MigrationMarks;
  readonly mechanics: Mechanics;
  readonly records: Records;
  /** Called when the migration state that this node publishes in its Lease has changed. */
  readonly onChange: () => void;
}

export function runOf(guest: Guest | undefined): number {
  return guest?.status?.run?.number ?? 0;
}

/** Whether the CRM has bound the guest to the migration's target, or the guest was deleted, moved or restarted. */
export function isHandoverRecorded({ move, guestUid }: MigrationMark, guest: Guest | undefined): boolean {
  return guest?.metadata.uid !== guestUid || guest.status?.nodeName !== move.source || runOf(guest) >= move.run;
}
