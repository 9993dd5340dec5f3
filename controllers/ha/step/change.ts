/** Decisions as plain data. Only `Draft.take` applies them, so a decision that throws changes nothing. */
import type { ChosenData } from "../../../crds/index.ts";
import type { EventData } from "./event-data.ts";
import type {
  CrmEffect,
  DecidedState,
  GuestRecord,
  HaEvent,
  LeftBehind,
  Milliseconds,
  NodeRecord,
  RefusedRequest,
} from "./types.ts";
import type { ClusterRecords } from "./world.ts";

/** The events, effects and refusals that accompany a change. */
interface ChangeOutput {
  readonly events?: readonly HaEvent[];
  readonly effects?: readonly CrmEffect[];
  readonly refused?: readonly RefusedRequest[];
}

/** A rule's change to one guest. */
export interface Change extends ChangeOutput {
  /** The state to enter or re-enter. This issues a new command, and discards queued requests and earlier results. */
  readonly to?: DecidedState;
  /** Fields to set in the guest's record. `undefined` removes a field. */
  readonly record?: RecordFields;
  /** Issues a new command without changing the guest's state. */
  readonly reissuesCommand?: true;
  /** The change only records an observed state, so the new command has the action `None`. */
  readonly observed?: true;
  /** The time-out of a stop command. Absent: the driver's own limit. */
  readonly stopTimeoutSeconds?: number | undefined;
  /** The request that the new command carries out. */
  readonly request?: string | undefined;
  /** The disk data from which a start command must start the guest. Default: the newest. */
  readonly data?: ChosenData | "Any" | undefined;
  /**
   * The node that the guest is bound to. A step may decide this several times, when that node turns out to be lost too.
   * The last decision counts.
   */
  readonly bind?: string;
  /** Further data for the event of the new state. */
  readonly shown?: Omit<EventData["guest.state"], "from" | "to">;
  /** Marks that this step has tried to move the guest off a node in maintenance. A step tries only once. */
  readonly leftMaintenance?: true;
  /** Later rules are evaluated too. By default, the first change ends the guest's pass. */
  readonly continues?: true;
}

export type RecordFields = {
  readonly [K in Exclude<keyof GuestRecord, "state" | "since" | "command">]?: GuestRecord[K] | undefined;
};

export interface GuestChange extends Change {
  readonly guest: string;
}

/** Creates the record of a guest. */
export interface Adoption extends ChangeOutput {
  readonly adopted: string;
  readonly record: Pick<GuestRecord, "state" | "node" | "uid" | "guestUid" | "desiredState" | "withoutHa">;
  /** See `Change`. */
  readonly observed?: true;
}

/** Removes the record of a guest. */
export interface Drop extends ChangeOutput {
  readonly dropped: string;
  /** Where the guest may still be running. */
  readonly left?: LeftBehind | undefined;
}

export interface NodeChange extends ChangeOutput {
  readonly node: string;
  /** Fields to set in the node's record. `undefined` deletes the record. */
  readonly record: Partial<NodeRecord> | undefined;
}

export interface ClusterChange extends ChangeOutput {
  readonly cluster: Partial<ClusterRecords>;
}

/** Every kind of change that a part of the step can decide. */
export type AnyChange = GuestChange | Adoption | Drop | NodeChange | ClusterChange | ChangeOutput;

/** Leaves the guest unchanged and skips its remaining rules. */
export const WAIT: Change = {};

/** The record after a change. Its command is still the old one. */
export function recordAfter(record: GuestRecord, change: Change, now: Milliseconds): GuestRecord {
  const { to, record: fields = {} } = change;
  const after: Record<string, unknown> = { ...record };
  if (to !== undefined) delete after.target;
  for (const [key, value] of Object.entries(fields)) {
    if (value === undefined) delete after[key];
    else after[key] = value;
  }
  if (to !== undefined || change.reissuesCommand) {
    delete after.processed;
    delete after.reboundAt;
  }
  if (to !== undefined) {
    delete after.queued;
    // `moveBlockedBy` survives only a retry of the live migration from the same node.
    const isUp = to === "Started" || to === "Migrate";
    if (!isUp || after.node !== record.node) delete after.moveBlockedBy;
    after.state = to;
    after.since = now;
  }
  return after as unknown as GuestRecord;
}
