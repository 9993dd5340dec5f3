/** The CRM's decisions as plain data. They are applied afterwards, so a rule that throws changes nothing. */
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

/** What a CRM decision produces besides new state: events, API writes, and refusals of users' requests. */
interface ChangeOutput {
  readonly events?: readonly HaEvent[];
  readonly effects?: readonly CrmEffect[];
  readonly refused?: readonly RefusedRequest[];
}

/** What one rule of the guest state machine decides for a guest. */
export interface Change extends ChangeOutput {
  /** The guest's next HA state. Setting it, even to the current one, issues a command and drops queued requests. */
  readonly to?: DecidedState;
  /** Fields to set in the CRM's state of the guest. `undefined` removes a field. */
  readonly record?: RecordFields;
  /** Issues a new command without changing the guest's state. */
  readonly reissuesCommand?: true;
  /** The guest is already in the new state, so its agent gets a command with the action `None`. */
  readonly observed?: true;
  /** The time-out of a stop command. Absent: the driver's own limit. */
  readonly stopTimeoutSeconds?: number | undefined;
  /** The uid of the Migration that the new command carries out. */
  readonly request?: string | undefined;
  /** How recent the guest's disks must be for the new start command. Default: they hold its newest data. */
  readonly data?: ChosenData | undefined;
  /** The node to bind the guest to. If one `crmStep` call binds it several times, only the last node is written. */
  readonly bind?: string;
  /** Extra fields for the `guest.state` event that announces the state change. */
  readonly shown?: Omit<EventData["guest.state"], "from" | "to">;
  /** Also evaluate the guest's remaining state machine rules. By default, the first rule that applies is the last. */
  readonly continues?: true;
}

export type RecordFields = {
  readonly [K in Exclude<keyof GuestRecord, "state" | "since" | "command">]?: GuestRecord[K] | undefined;
};

export interface GuestChange extends Change {
  readonly guest: string;
}

/** The CRM starts tracking a guest. */
export interface Adoption extends ChangeOutput {
  readonly adopted: string;
  readonly record: Pick<GuestRecord, "state" | "node" | "uid" | "guestUid" | "desiredState" | "withoutHa">;
  /** The guest is already running or stopped as HA wants it, so its first command has the action `None`. */
  readonly observed?: true;
}

/** The CRM stops tracking a guest. */
export interface Drop extends ChangeOutput {
  readonly dropped: string;
  /** The node on which the guest may still run after the CRM has stopped tracking it. */
  readonly left?: LeftBehind | undefined;
}

export interface NodeChange extends ChangeOutput {
  readonly node: string;
  /** Fields to set in the CRM's state of the node. `undefined` makes the CRM forget the node. */
  readonly record: Partial<NodeRecord> | undefined;
}

export interface ClusterChange extends ChangeOutput {
  readonly cluster: Partial<ClusterRecords>;
}

export type AnyChange = GuestChange | Adoption | Drop | NodeChange | ClusterChange | ChangeOutput;

/** A state machine rule returns this to leave the guest unchanged, and to skip the rules after it. */
export const WAIT: Change = {};

/** Applies a change to the CRM's state of a guest. The caller must still issue the new command, if there is one. */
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
    delete after.awaitsHolderSince;
    // Forget why a live migration was blocked once the guest stops running or changes node.
    const isUp = to === "Started" || to === "Migrate";
    if (!isUp || after.node !== record.node) delete after.moveBlockedBy;
    if (to !== "Recovery" && to !== "Relocate" && to !== "Fence") delete after.forwarding;
    after.state = to;
    after.since = now;
  }
  return after as unknown as GuestRecord;
}
