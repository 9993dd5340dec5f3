/**
 * What a decision changes, as plain data. It takes effect only when the draft takes it. So a decision that throws has
 * changed nothing.
 */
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

/** Events and effects that go with the change, in this order. */
interface ChangeOutput {
  readonly events?: readonly HaEvent[];
  readonly effects?: readonly CrmEffect[];
  readonly refused?: readonly RefusedRequest[];
}

/** What a rule changes at its guest. */
export interface Change extends ChangeOutput {
  /**
   * The state that the guest enters, or enters anew. Its agent gets a new command. Queued requests and earlier answers
   * no longer count.
   */
  readonly to?: DecidedState;
  /** Fields of its record; `undefined` takes one away. */
  readonly record?: RecordFields;
  /** Its agent gets a new command for the state that it is in. */
  readonly reissuesCommand?: true;
  /** The guest is in that state already, so the new command asks for nothing. */
  readonly observed?: true;
  /** The time-out of a stop command. Absent: the driver's own limit. */
  readonly stopTimeoutSeconds?: number | undefined;
  /** The request that the new command carries out. */
  readonly request?: string | undefined;
  /** The data that a start command names. Absent: the newest. */
  readonly data?: ChosenData | "Any" | undefined;
  /**
   * The node that the guest is bound to. A step may decide this several times, when that node turns out to be lost too.
   * The last decision counts.
   */
  readonly bind?: string;
  /** Further data for the event of the new state. */
  readonly shown?: Omit<EventData["guest.state"], "from" | "to">;
  /** A node outside of maintenance was looked for. This is done once in a step. */
  readonly leftMaintenance?: true;
  /** The rules after this one are asked, too. Otherwise this change is final for the pass. */
  readonly continues?: true;
}

export type RecordFields = {
  readonly [K in Exclude<keyof GuestRecord, "state" | "since" | "command">]?: GuestRecord[K] | undefined;
};

export interface GuestChange extends Change {
  readonly guest: string;
}

/** A guest is under HA from now on. */
export interface Adoption extends ChangeOutput {
  readonly adopted: string;
  readonly record: Pick<GuestRecord, "state" | "node" | "uid" | "guestUid" | "desiredState" | "withoutHa">;
  /** See `Change`. */
  readonly observed?: true;
}

/** A guest is under HA no longer. */
export interface Drop extends ChangeOutput {
  readonly dropped: string;
  /** Where its guest may still run. */
  readonly left?: LeftBehind | undefined;
}

export interface NodeChange extends ChangeOutput {
  readonly node: string;
  /** Absent: the node is forgotten. */
  readonly record: Partial<NodeRecord> | undefined;
}

export interface ClusterChange extends ChangeOutput {
  readonly cluster: Partial<ClusterRecords>;
}

/** Every kind of change that a part of the step can decide. */
export type AnyChange = GuestChange | Adoption | Drop | NodeChange | ClusterChange | ChangeOutput;

/** The guest stays as it is for now. The rules after this one are not asked. */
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
    // The cause outlasts the next attempt of a live migration, and nothing else.
    const isUp = to === "Started" || to === "Migrate";
    if (!isUp || after.node !== record.node) delete after.moveBlockedBy;
    after.state = to;
    after.since = now;
  }
  return after as unknown as GuestRecord;
}
