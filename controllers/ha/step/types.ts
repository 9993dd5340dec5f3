/**
 * The vocabulary of HA decisions: what `crmStep` is given and what it gives back. Everything here is plain data
 * (records, arrays, strings, numbers), so that a shell can rebuild it from objects and a test can write it down.
 *
 * A guest has the name of its Guest and of its HAResource, if it has one. A node has the name of its ClusterNode. All
 * times are milliseconds of one monotonic clock of the caller; nothing here ever reads a wall clock.
 */
import type { ChosenData, NodeData, RunRequest, WithoutHa } from "../../../crds/index.ts";
import type { DropReason } from "./drop-reasons.ts";
import type { EventData, EventKind } from "./event-data.ts";
import type { CrmPolicy } from "./policy.ts";
import type { Refusal } from "./refusals.ts";
import type { DecidedState, DisarmMode, MoveMode, NodeState, RequestedState } from "./states.ts";

/** Milliseconds on the caller's monotonic clock, or a duration of it. */
export type Milliseconds = number;

export type { DecidedState, DisarmMode, MoveMode, NodeState, RequestedState } from "./states.ts";

export type CommandAction = "Start" | "Stop" | "Migrate" | "Relocate" | "None";

/**
 * A command to the agent of the guest's node. It is carried out once for each `uid`. Two things the agent always keeps
 * true: a `Started` guest runs, and a `Stopped` guest does not.
 */
export interface GuestCommand {
  readonly uid: string;
  readonly action: CommandAction;
  readonly target?: string;
  /** 0: hard. Absent: the driver's own limit. */
  readonly stopTimeoutSeconds?: number;
  /** The id of the request that it carries out. Absent: HA decided it itself. */
  readonly request?: string;
  /** Of a start. Absent: the agent takes what it has. */
  readonly data?: ChosenData;
}

/**
 * `AlreadyRunning`: the guest was to start on another node, but it runs here. So it stays. `WrongData`: the node lacks
 * the chosen data.
 */
export type Outcome = "Ok" | "Failed" | "WrongNode" | "TryAgain" | "Locked" | "AlreadyRunning" | "WrongData";

/** What an agent wrote about the command with this uid. `answerOf` says whether it counts. */
export interface CommandResult {
  readonly uid: string;
  readonly outcome: Outcome;
  /** The node whose agent wrote it. Agents of earlier versions leave it out. Then the result does not count. */
  readonly nodeName?: string;
  /** The host's watchdog was armed when it was written. */
  readonly armed?: boolean;
  readonly message?: string;
}

/**
 * What an operator asks of one guest (a Migration object, a stop request). It waits at the guest, and ends with any
 * change of its state.
 */
export type GuestOrder =
  | {
      /** Identifies the request in `CrmStepResult.refused`. Absent: nobody waits for an answer. */
      readonly id?: string;
      readonly op: "move";
      readonly guest: string;
      readonly target: string;
      readonly mode: MoveMode;
    }
  | { readonly op: "stop"; readonly guest: string; readonly timeout: number };

export type GuestRequest =
  | GuestOrder
  /** Takes back the move with this id. */
  | { readonly op: "cancel"; readonly guest: string; readonly id: string };

/** A request that was refused, either on arrival or when its turn came. */
export interface RefusedRequest {
  readonly id: string;
  readonly refusal: Refusal;
  /** The guest that is in the way, or the problem of the target's watchdog. */
  readonly because?: string;
}

/**
 * The CRM's record of a guest. Survives a restart in HAResource.status or Guest.status.lifecycle, except what is
 * volatile.
 */
export interface GuestRecord {
  readonly state: DecidedState;
  /** Where the guest belongs (and runs, when it does). */
  readonly node: string;
  /** Migrate and Relocate: where it is going. */
  readonly target?: string;
  /** When `state` was entered. */
  readonly since: Milliseconds;
  readonly command: GuestCommand;
  /** Nodes on which the start failed, in order; empty after a success. */
  readonly triedNodes: readonly string[];
  /** Relocations after failed starts since the last success. */
  readonly relocations: number;
  /** It failed after it had started. So only a stable run counts as a success. */
  readonly crashed?: true;
  /** The node it left because of maintenance, to which it returns. */
  readonly home?: string;
  /** Why it cannot migrate live, while it should move and must not be restarted for that. */
  readonly moveBlockedBy?: string;
  /**
   * A proof by time-outs holds for this guest on its node: it does not run there without an armed watchdog. False for a
   * guest that ran before its agent answered for it: just adopted, left in Error, or frozen while watchdogs were
   * closed. An answer to the current command that was given under an armed watchdog counts as well, and no other answer
   * does.
   */
  readonly guarded?: boolean;
  /**
   * Of a guest without HA: whether it is to run. If it runs on demand, this replaces `GuestView.requested`, which may
   * lag.
   */
  readonly desiredState?: "Started" | "Stopped";
  /** The last `GuestView.request` that was taken. */
  readonly requestId?: string;
  /** Volatile: how many starts of a guest without HA failed in a row, and the earliest time for the next one. */
  readonly startBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: it has no HAResource. */
  readonly withoutHa?: true;
  /** Volatile: the uids of its HAResource, and of the Guest that it was last seen with. */
  readonly uid?: string;
  readonly guestUid?: string;
  /** Volatile: the run that its last live migration began. */
  readonly arrivedRun?: number;
  /** Volatile: an accepted request that has not been acted on. */
  readonly queued?: GuestOrder;
  /** Volatile: the result already taken into account, as `uid/outcome`. */
  readonly processed?: string;
  /** Volatile: how many moves failed in a row, and the earliest time for the next one. */
  readonly moveBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: how many moves in a row ended in a failed start. Before this time it is not moved for the balance. */
  readonly balanceBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: when its Guest was first seen bound to another node. */
  readonly reboundAt?: Milliseconds;
  /** Volatile: when the balance last chose it. */
  readonly balancedAt?: Milliseconds;
  /**
   * Filled when the guest is recovered, for HAResource.status.lastFailover. Without `fencedAt`, its node lives and has
   * lost its data.
   */
  readonly failover?: { readonly from: string; readonly fencedAt?: Milliseconds };
}

/** The CRM's record of a node. `state` survives in ClusterNode.status.state; the clocks start again with the CRM. */
export interface NodeRecord {
  readonly state: NodeState;
  /** Volatile: when this CRM last saw the node online; its takeover for a node never seen. */
  readonly lastOnline: Milliseconds;
  /** When it was fenced last. */
  readonly fencedAt?: Milliseconds;
  /** Volatile: when it last came back online, if it was ever fenced. */
  readonly returnedAt?: Milliseconds;
}

export interface DisarmRecord {
  readonly mode: DisarmMode;
  /** `Disarming`: deferred, or agents still active. `Disarmed`: nothing is guarded. */
  readonly phase: "Disarming" | "Disarmed";
  /**
   * Guests were frozen or suspended: agents may let go. Until then they hold on (a fence or a move is still running).
   */
  readonly agreed: boolean;
}

/**
 * The store went back in time. Survives a restart in the condition StoreWentBack of the Cluster; the clock starts again
 * with the CRM.
 */
export interface StoreWentBackRecord {
  /** When this CRM began to compare what runs with what is written. */
  readonly since: Milliseconds;
  /** The signs of it that are known. A new one begins the comparison anew. Absent: this CRM has looked for none yet. */
  readonly signs?: readonly string[];
  /** What it still waits for, in one sentence. */
  readonly waitsFor: string;
}

/** Where a guest may still run after its HAResource was deleted. */
export interface LeftBehind {
  readonly node: string;
  readonly guestUid?: string;
}

export interface CrmState {
  readonly guests: Readonly<Record<string, GuestRecord>>;
  readonly nodes: Readonly<Record<string, NodeRecord>>;
  /** Volatile: guests whose HAResource was deleted before they were stopped, until they are under HA again. */
  readonly left?: Readonly<Record<string, LeftBehind>>;
  readonly disarm?: DisarmRecord;
  readonly storeWentBack?: StoreWentBackRecord;
  /** Volatile: which signs of `CrmView.storeWentBack` have been settled, and when. */
  readonly settledReturns?: readonly string[];
  readonly settledAt?: Milliseconds;
  /** Volatile: makes command uids unique together with the view's incarnation. */
  readonly commandCount: number;
  /** Volatile: rounds in a row in which the imbalance was above the threshold. */
  readonly imbalancedRounds: number;
  /** Volatile: rounds in a row without anything to guard. */
  readonly idleRounds: number;
  /** Volatile: when the last step was that counted as a round. */
  readonly lastRoundAt: Milliseconds;
  /** Volatile: when a node left the cluster. */
  readonly goneSince: Readonly<Record<string, Milliseconds>>;
  /** Volatile: when a node that is still there was first seen to be leaving. Absent: none is. */
  readonly leavingSince?: Readonly<Record<string, Milliseconds>>;
}

/** What the agent of a node last wrote about itself. */
export type AgentMode = "Idle" | "Active" | "Lost" | "Maintenance" | "Restart" | "Shutdown" | "Disarmed";

/** Result of `fenceGate`. */
export interface FenceVerdict {
  /** All conditions hold: the CRM may take the node's lease. */
  readonly proven: boolean;
  /** Why not yet, one sentence each; when proven, what proved it. */
  readonly reasons: readonly string[];
  /** A fence device or a person said that the node is off: no watchdog needs to be trusted. */
  readonly confirmedOff?: boolean;
  /** Who said so: the names of the devices, or `ByHand`. */
  readonly confirmedBy?: string;
  /** The proof is that the host has rebooted without an agent. */
  readonly rebooted?: boolean;
}

export interface NodeView {
  /** The quorate agents report it as a member. False without any quorate report. */
  readonly member: boolean;
  /** No report that names it was seen to be renewed, so all of them may be left over from hosts that are off. */
  readonly memberInDoubt?: boolean;
  /**
   * The agent renews its lease (or has released it in order). False for a member: only the agent is lost, and nothing
   * moves.
   */
  readonly agentAlive: boolean;
  readonly agentMode: AgentMode;
  /** The operator's maintenance flag (ClusterNode.spec.maintenance). In effect once the agent's mode is Maintenance. */
  readonly maintenance: boolean;
  /** Its Kubernetes Node is cordoned: its guests stay, and it gets others only as a last resort. */
  readonly cordoned?: boolean;
  /** It leaves the cluster: it gets no more guests, and those that are there move away. Absent: it stays. */
  readonly leaving?: boolean;
  /** Who holds the node's lease: its agent, the CRM (taken as the fence), or nobody. */
  readonly lease: "agent" | "crm" | "none";
  readonly fence: FenceVerdict;
  /**
   * Guests that have a process on the node, as its agent says in its Lease. Absent: the agent does not say, or is
   * silent.
   */
  readonly guests?: ReadonlySet<string>;
  /** Of a silent agent that still holds its Lease: the guests in its last renewal. No other node starts them. */
  readonly lastGuests?: ReadonlySet<string>;
  /**
   * Its host has rebooted and has been a member for minutes, but without an agent. The listed guests have ended,
   * guarded or not.
   */
  readonly abandoned?: readonly string[];
  /**
   * When the last renewal by its agent was seen. The agent need not hold the Lease. Absent: none since this CRM began
   * to look.
   */
  readonly spokeAt?: Milliseconds;
  /** Its fence devices may be used now: it is no member, and its agent is silent. */
  readonly hardwareFencing: boolean;
  /** After a fence its guests wait, until it is back or a person decides. Absent: they are recovered. */
  readonly guestsWait?: boolean;
  /** Its agent writes no DiskInventory, so its snapshots record no lineage. */
  readonly withoutInventory?: boolean;
  /** Its agent is of a release without live migration. */
  readonly withoutLiveMoves?: true;
  /**
   * Guests that its Lease names because of a live migration, and that do not run there once it is proven gone. Absent:
   * none.
   */
  readonly leftByMoves?: readonly string[];
  /** Why its watchdog cannot be armed, as its agent reports. Then its agent starts no guests. */
  readonly watchdogProblem?: string;
  /** M of this node: after it has been away for this long, nothing runs on it any more. Absent: not known. */
  readonly fenceTime?: Milliseconds;
  readonly capacity: { readonly cpu: number; readonly memory: number };
  /** Measured load of the node, for the dynamic scheduler. */
  readonly measured?: { readonly cpu: number; readonly memory: number };
}

/** A live migration has passed its point of no return. */
export interface Arrival {
  readonly source: string;
  readonly target: string;
  /** The run that begins on the target. */
  readonly run: number;
  /** The target's watchdog guards the guest. */
  readonly armed: boolean;
}

export interface GuestView {
  readonly requested: RequestedState;
  /** Absent: it is under HA. */
  readonly withoutHa?: WithoutHa;
  readonly request?: RunRequest;
  /** Where the guest's binding says it is (Guest.status.nodeName). */
  readonly owner: string;
  /** The uids of its HAResource and its Guest. Another uid means a new object of the same name. Absent: not known. */
  readonly uid?: string;
  readonly guestUid?: string;
  /** The last node on record in its HAResource. Used when a guest comes under HA again. */
  readonly lastNode?: string;
  readonly maxRestarts: number;
  readonly maxRelocations: number;
  readonly failback: boolean;
  readonly group?: string;
  /** The last result that any agent wrote. Absent: none yet. */
  readonly result?: CommandResult;
  /** Nodes whose live agents say that the guest has a process there. Absent: none. */
  readonly runsOn?: readonly string[];
  /** Runs on its node, as the agent there last reported. */
  readonly running: boolean;
  /** No agent has said yet whether it runs. */
  readonly isUnreported?: true;
  /** It runs, but has a fault or fails its probe. */
  readonly isUnready?: true;
  /** It has run for so long that earlier crashes do not count. Only told of a guest that has crashed. */
  readonly isStable?: boolean;
  /** Nodes that lack something it needs to start, such as firmware or a bridge. Absent: none. */
  readonly unfitNodes?: readonly string[];
  /** Guests with a higher one are decided on first. Absent: 0. */
  readonly priority?: number;
  /** Its driver can move it live (a virtual machine); otherwise a move chosen by the CRM is a restart move. */
  readonly canMoveLive: boolean;
  /** Absent: live if possible. */
  readonly migrationPolicy?: "LiveOnly" | "Restart";
  /** A handover that its Guest does not show yet. */
  readonly arrival?: Arrival;
  /** Nodes that receive it in a live migration, and have not resumed it. Absent: none. */
  readonly incomingOn?: readonly string[];
  /** Time-out of an ordinary stop. */
  readonly stopTimeoutSeconds?: number;
  /** What it would start from on each node. Absent: it has no local disks. */
  readonly data?: Readonly<Record<string, NodeData>>;
  /** It is not recovered from data of before this time. Absent: any will do. */
  readonly oldestData?: number;
  /** A volume that was added again, and the node that its disk stayed on. */
  readonly leftBehind?: { readonly volume: string; readonly node: string };
  /** A failed storage ended its work at this time, in milliseconds since the epoch. */
  readonly wroteUntil?: number;
  /** The node of its last run, if it has local disks and is bound to another. */
  readonly ranOn?: string;
  /** A person wants it recovered on this node, and has accepted the age of the data there. */
  readonly forcedTo?: string;
  /** `backup`, `snapshot-delete` … Recovery removes locks that a dead node can no longer release. */
  readonly lock?: string;
  /** Defined size, for the static scheduler. cpu 0: all of the node's. */
  readonly defined: { readonly cpu: number; readonly memory: number };
  readonly measured?: { readonly cpu: number; readonly memory: number };
}

export interface Group {
  readonly nodes: Readonly<Record<string, number>>;
  readonly restricted: boolean;
  readonly failback: boolean;
}

export type Rule =
  | {
      readonly id: string;
      readonly kind: "prefer-nodes";
      readonly guests: readonly string[];
      readonly nodes: Readonly<Record<string, number>>;
      readonly strict: boolean;
      readonly disabled?: boolean;
    }
  | {
      readonly id: string;
      readonly kind: "keep-together" | "keep-apart";
      readonly guests: readonly string[];
      readonly disabled?: boolean;
    }
  | {
      readonly id: string;
      readonly kind: "spread";
      readonly guests: readonly string[];
      /** Every node with the place that it is in, such as its rack. */
      readonly places: Readonly<Record<string, string>>;
      /** How many more of the guests may be in one place than in the emptiest. */
      readonly maxSkew: number;
      readonly disabled?: boolean;
    };

export interface AutoRebalance {
  readonly method: "bruteforce" | "topsis";
  readonly threshold: number;
  readonly holdRounds: number;
  readonly margin: number;
}

export interface HaPolicy {
  readonly scheduler: "basic" | "static" | "dynamic";
  readonly rebalanceOnStart: boolean;
  readonly autoRebalance?: AutoRebalance;
  readonly disarm?: DisarmMode;
}

export interface CrmView {
  /**
   * A random value for each time that a CRM begins to lead. Command uids are `<incarnation>.<count>`. A counter alone
   * would not do: results outlive the objects and the Leases in which it could be kept.
   */
  readonly incarnation: string;
  /** At least one fresh agent reports a quorate membership. Without it the step changes nothing. */
  readonly quorate: boolean;
  /**
   * This step follows another one in the same round. Then no counter moves, no request is taken and nothing is
   * rebalanced.
   */
  readonly sameRound: boolean;
  /** Signs that the store went back in time. Each return has its own signs. Absent: none. */
  readonly storeWentBack?: readonly string[];
  /** Members that have no ClusterNode. */
  readonly strangers?: readonly string[];
  /** When this CRM last saw an active quorum override. Until then a node that is away may have been quorate. */
  readonly overriddenAt?: Milliseconds;
  readonly nodes: Readonly<Record<string, NodeView>>;
  readonly guests: Readonly<Record<string, GuestView>>;
  /** Guests that are still under HA although their Guest is gone, or without a node. Their records are kept. */
  readonly withoutGuest?: ReadonlySet<string>;
  readonly groups: Readonly<Record<string, Group>>;
  readonly rules: readonly Rule[];
  readonly policy: HaPolicy;
  /** New requests since the last step, in order. */
  readonly requests: readonly GuestRequest[];
  /** The ids of requests that forbid a restart in place of a live migration. Absent: none. */
  readonly liveOnly?: ReadonlySet<string>;
}

/** Effects of a step, in the order in which they must be applied. */
export type CrmEffect =
  /** Write the record. Must be durable before any later effect of the same guest is applied. */
  | { readonly type: "setResource"; readonly guest: string; readonly record: GuestRecord }
  | { readonly type: "dropGuest"; readonly guest: string; readonly reason: "deleted" | "ignored" }
  | { readonly type: "setNode"; readonly node: string; readonly record: NodeRecord }
  | { readonly type: "forgetNode"; readonly node: string }
  /**
   * Compare-and-swap the node's Lease: holder the CRM, epoch + 1. Seen in a later view as `lease: "crm"`; step again at
   * once.
   */
  | { readonly type: "takeLease"; readonly node: string }
  /**
   * All guests of the fenced node are recovered or left: the returning agent may have the Lease. Only while the CRM
   * holds it.
   */
  | { readonly type: "releaseLease"; readonly node: string }
  /** Use the fence devices of the node; their confirmation comes back through the gate. */
  | { readonly type: "fenceHardware"; readonly node: string }
  /**
   * Bind the guest to the node (Guest.status.nodeName). Only after the fence, or after a move that its source reported
   * done.
   */
  | {
      readonly type: "setNodeOwner";
      readonly guest: string;
      readonly node: string;
      readonly from: string;
      /** A guest without HA is to start there. */
      readonly starts?: true;
      /**
       * A guest without HA is taken from a host that is confirmed off. That holds only while its Lease is as in the
       * view.
       */
      readonly forced?: true;
    }
  /** Bind the guest to the target of its live migration, and write that this run began there. */
  | { readonly type: "recordArrival"; readonly guest: string; readonly node: string; readonly run: number }
  | { readonly type: "removeLock"; readonly guest: string; readonly lock: string }
  | { readonly type: "setDisarm"; readonly disarm: DisarmRecord | undefined }
  /** Write the condition StoreWentBack of the Cluster. When it begins, everything is read anew before the next step. */
  | { readonly type: "setStoreWentBack"; readonly record: StoreWentBackRecord | undefined };

export type EventClass = "decision" | "action" | "role" | "notice";
export type EventLevel = "info" | "notice" | "warning" | "err";

/** What happened: `kind` and `data` for machines, `reason` and `message` for people. */
export type HaEvent = { readonly [K in EventKind]: HaEventOf<K> }[EventKind];

export interface HaEventOf<K extends EventKind> {
  readonly class: EventClass;
  readonly kind: K;
  /** The guest or node it is about; absent: the cluster. */
  readonly subject?: string;
  readonly about: "guest" | "node" | "cluster";
  readonly level: EventLevel;
  readonly reason: string;
  readonly message: string;
  readonly data: EventData[K] & { readonly repeats?: true };
}

export interface CrmParameters {
  readonly policy: CrmPolicy;
  /**
   * A node must be away this long before its guests enter Fence. 0: they do as soon as the gate is proven, never
   * before.
   */
  readonly fenceDelay: Milliseconds;
  /** A step begins a round when the last round began this long ago. 0: every step does. */
  readonly roundLength: Milliseconds;
  /** Rounds without work before `idle` is reported. */
  readonly idleRounds: number;
  /** A start waits up to this long for the agents of all members, so that all nodes can be chosen. */
  readonly startGrace: Milliseconds;
  /**
   * Guests stay this long on a node that leaves. When a namespace or all nodes are deleted, they are deleted one after
   * the other, and in the end no node leaves. Then no guest must have moved.
   */
  readonly leaveDelay: Milliseconds;
  /** An absent node without guests is forgotten after this. */
  readonly forgetNodeAfter: Milliseconds;
  /** First pause after a failed move; doubles up to 32 times this. */
  readonly moveRetryDelay: Milliseconds;
}

export interface CrmStepResult {
  readonly state: CrmState;
  readonly effects: readonly CrmEffect[];
  readonly events: readonly HaEvent[];
  /** Requests that were refused in this step. */
  readonly refused: readonly RefusedRequest[];
  /** Each rule that is not in force, with why (HARule.status), sorted by rule. */
  readonly droppedRules: readonly DroppedRule[];
  /** Nothing to guard for `idleRounds`: a leader that holds a watchdog may let go. */
  readonly idle: boolean;
}

export interface DroppedRule {
  readonly rule: string;
  readonly reason: DropReason;
}
