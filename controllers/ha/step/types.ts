/**
 * The inputs and outputs of `crmStep`, as plain data that can be rebuilt from API objects or written in a test.
 *
 * Guests are keyed by the name of their Guest and HAResource, and nodes by that of their ClusterNode. Times are
 * milliseconds on the caller's monotonic clock. Fields marked "Volatile" are lost when the leader changes.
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
 * A command to the agent of the guest's node, executed once per `uid`. The agent also keeps a `Started` guest running
 * and a `Stopped` guest stopped.
 */
export interface GuestCommand {
  readonly uid: string;
  readonly action: CommandAction;
  readonly target?: string;
  /** How long to wait for a clean shutdown. 0 stops the guest immediately. Default: the driver's limit. */
  readonly stopTimeoutSeconds?: number;
  /** The ID of the request that this command executes. Absent for the CRM's own decisions. */
  readonly request?: string;
  /** The disk data that a start must use. If absent, the agent uses whatever its node has. */
  readonly data?: ChosenData;
}

/**
 * `AlreadyRunning`: the guest was to start on another node, but it runs here. So it stays. `WrongData`: the node lacks
 * the chosen data.
 */
export type Outcome = "Ok" | "Failed" | "WrongNode" | "TryAgain" | "Locked" | "AlreadyRunning" | "WrongData";

/** An agent's result for the command with this uid. `answerOf` checks that it is current. */
export interface CommandResult {
  readonly uid: string;
  readonly outcome: Outcome;
  /** The node whose agent wrote the result. Older agents omit it, and their results are ignored. */
  readonly nodeName?: string;
  /** Whether the host's watchdog was armed when the result was written. */
  readonly armed?: boolean;
  readonly message?: string;
}

/** A user's request to move or stop a guest. It is queued in the guest's record, and any state change discards it. */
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
  /** Cancels the move request with this ID. */
  | { readonly op: "cancel"; readonly guest: string; readonly id: string };

/** A request that was refused, either on arrival or when its turn came. */
export interface RefusedRequest {
  readonly id: string;
  readonly refusal: Refusal;
  /** Detail of the refusal, such as the conflicting guest, the storage or the target's watchdog problem. */
  readonly because?: string;
}

/**
 * The CRM's record of a guest. Survives a restart in HAResource.status or Guest.status.lifecycle, except what is
 * volatile.
 */
export interface GuestRecord {
  readonly state: DecidedState;
  /** The node that the guest is assigned to. */
  readonly node: string;
  /** The destination node of a move in progress. */
  readonly target?: string;
  /** When `state` was entered. */
  readonly since: Milliseconds;
  readonly command: GuestCommand;
  /** Nodes on which the start failed, in order; empty after a success. */
  readonly triedNodes: readonly string[];
  /** Relocations after failed starts since the last success. */
  readonly relocations: number;
  /** The guest failed after a successful start, so only a stable run clears `triedNodes`. */
  readonly crashed?: true;
  /** The node that the guest left for maintenance, and returns to afterwards. */
  readonly home?: string;
  /** Why a `LiveOnly` guest that should move cannot migrate live. */
  readonly moveBlockedBy?: string;
  /**
   * The guest runs on its node only under an armed watchdog, so a timeout can prove it stopped. Not true after
   * adoption, Error or a freeze, until the agent answers the current command with its watchdog armed.
   */
  readonly guarded?: boolean;
  /** Whether a guest without HA should run. For on-demand guests, overrides `GuestView.requested`, which may lag. */
  readonly desiredState?: "Started" | "Stopped";
  /** The ID of the last start, stop or restart request that was processed. */
  readonly requestId?: string;
  /** Volatile: how many starts of a guest without HA failed in a row, and the earliest time for the next one. */
  readonly startBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: the guest has no HAResource. */
  readonly withoutHa?: true;
  /** Volatile: the UIDs of the guest's HAResource and of its last observed Guest. */
  readonly uid?: string;
  readonly guestUid?: string;
  /** Volatile: the guest's run number (its count of starts) after its last live migration. */
  readonly arrivedRun?: number;
  /** Volatile: an accepted request that has not been acted on. */
  readonly queued?: GuestOrder;
  /** Volatile: the result already taken into account, as `uid/outcome`. */
  readonly processed?: string;
  /** Volatile: how many moves failed in a row, and the earliest time for the next one. */
  readonly moveBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: the count of consecutive failed starts, and the earliest time to rebalance the guest again. */
  readonly balanceBackoff?: { readonly failures: number; readonly notBefore: Milliseconds };
  /** Volatile: when its Guest was first seen bound to another node. */
  readonly reboundAt?: Milliseconds;
  /** Volatile: when rebalancing last selected the guest. */
  readonly balancedAt?: Milliseconds;
  /** The source of HAResource.status.lastFailover. `fencedAt` is absent if the old node was up but lacked the data. */
  readonly failover?: { readonly from: string; readonly fencedAt?: Milliseconds };
}

/** The CRM's record of a node. `state` survives in ClusterNode.status.state; the clocks start again with the CRM. */
export interface NodeRecord {
  readonly state: NodeState;
  /** Volatile: when this leader last saw the node as a member, or else when it began to observe the node. */
  readonly lastOnline: Milliseconds;
  /** When the node was last fenced. */
  readonly fencedAt?: Milliseconds;
  /** Volatile: when the node last came back online, if it was ever fenced. */
  readonly returnedAt?: Milliseconds;
}

export interface DisarmRecord {
  readonly mode: DisarmMode;
  /** `Disarming`: deferred, or agents still active. `Disarmed`: nothing is guarded. */
  readonly phase: "Disarming" | "Disarmed";
  /** The CRM has frozen or suspended the guests, so agents may close their watchdogs. */
  readonly agreed: boolean;
}

/**
 * An etcd restore that is being handled. Stored in the Cluster's condition StoreWentBack. A new leader restarts the
 * timer.
 */
export interface StoreWentBackRecord {
  /** When this leader began to collect the nodes' reports after the restore. */
  readonly since: Milliseconds;
  /** The known evidence of the restore. New evidence resets `since`. Absent until this leader has checked. */
  readonly signs?: readonly string[];
  /** A sentence for users that explains what HA is still waiting for. */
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
  /** Volatile: the evidence of etcd restores that were already handled, and when the last was settled. */
  readonly settledReturns?: readonly string[];
  readonly settledAt?: Milliseconds;
  /** Volatile: makes command uids unique together with the view's incarnation. */
  readonly commandCount: number;
  /** Volatile: rounds in a row in which the imbalance was above the threshold. */
  readonly imbalancedRounds: number;
  /** Volatile: consecutive rounds without any HA guest. */
  readonly idleRounds: number;
  /** Volatile: when the last round began. */
  readonly lastRoundAt: Milliseconds;
  /** Volatile: when a node left the cluster. */
  readonly goneSince: Readonly<Record<string, Milliseconds>>;
  /** Volatile: node -> when it was first seen leaving the cluster. */
  readonly leavingSince?: Readonly<Record<string, Milliseconds>>;
}

/** What the agent of a node last wrote about itself. */
export type AgentMode = "Idle" | "Active" | "Lost" | "Maintenance" | "Restart" | "Shutdown" | "Disarmed";

/** Result of `fenceGate`. */
export interface FenceVerdict {
  /** All conditions hold: the CRM may take the node's lease. */
  readonly proven: boolean;
  /** The evidence if the fence is proven, or else one sentence per unmet condition. */
  readonly reasons: readonly string[];
  /** A fence device or a user confirmed that the node is off, so the proof does not rely on a watchdog. */
  readonly confirmedOff?: boolean;
  /** The names of the fence devices that confirmed the power-off, or `ByHand`. */
  readonly confirmedBy?: string;
  /** The proof is that the host has rebooted without an agent. */
  readonly rebooted?: boolean;
}

export interface NodeView {
  /** Whether any fresh quorate report lists the node as a member. */
  readonly member: boolean;
  /** The node is listed only in Leases not yet seen to be renewed, which may be left over from dead hosts. */
  readonly memberInDoubt?: boolean;
  /** The agent renews its Lease, or released it cleanly. If only the agent of a member is down, no guest moves. */
  readonly agentAlive: boolean;
  readonly agentMode: AgentMode;
  /** The operator's maintenance flag (ClusterNode.spec.maintenance). In effect once the agent's mode is Maintenance. */
  readonly maintenance: boolean;
  /** Its Kubernetes Node is cordoned: its guests stay, and it gets others only as a last resort. */
  readonly cordoned?: boolean;
  /** The node is being removed from the cluster: it receives no guests, and its own are moved away. */
  readonly leaving?: boolean;
  /** Who holds the node's lease: its agent, the CRM (taken as the fence), or nobody. */
  readonly lease: "agent" | "crm" | "none";
  readonly fence: FenceVerdict;
  /** The guests with a process on the node, according to its Lease. Absent if the agent does not report them. */
  readonly guests?: ReadonlySet<string>;
  /** The guests in the last renewal of an unresponsive agent that still holds its Lease. No other node starts them. */
  readonly lastGuests?: ReadonlySet<string>;
  /** Set if the host rebooted minutes ago and has no agent: the guests known to have stopped, guarded or not. */
  readonly abandoned?: readonly string[];
  /** When this leader last saw the agent renew the Lease, whether or not as its holder. */
  readonly spokeAt?: Milliseconds;
  /** The node's fence devices may be used: it is not a member, and its agent is unresponsive. */
  readonly hardwareFencing: boolean;
  /** The node's guests are not recovered automatically. They wait for its return or a user's decision. */
  readonly guestsWait?: boolean;
  /** The node's agent writes no DiskInventory, so its snapshots record no lineage. */
  readonly withoutInventory?: boolean;
  /** The node's agent is too old for live migration. */
  readonly withoutLiveMoves?: true;
  /** Guests that the node's Lease lists because of a live migration. They cannot run there once it is proven lost. */
  readonly leftByMoves?: readonly string[];
  /** Why its watchdog cannot be armed, as its agent reports. Then its agent starts no guests. */
  readonly watchdogProblem?: string;
  /**
   * Set if the node has no Lease. `Never`: its host has not joined. `Unknown`: it may have joined in a configuration
   * that a restore of etcd has erased.
   */
  readonly joined?: "Never" | "Unknown";
  /** The node's fence delay, if known: after an absence this long, its watchdog has reset it. */
  readonly fenceTime?: Milliseconds;
  readonly capacity: { readonly cpu: number; readonly memory: number };
  /** Measured load of the node, for the dynamic scheduler. */
  readonly measured?: { readonly cpu: number; readonly memory: number };
}

/** A live migration has passed its point of no return. */
export interface Arrival {
  readonly source: string;
  readonly target: string;
  /** The guest's run number (its count of starts) on the target. */
  readonly run: number;
  /** The target's watchdog guards the guest. */
  readonly armed: boolean;
}

export interface GuestView {
  readonly requested: RequestedState;
  /** The run strategy of a guest without an HAResource. Absent for HA guests. */
  readonly withoutHa?: WithoutHa;
  readonly request?: RunRequest;
  /** The node that the guest is bound to (Guest.status.nodeName). */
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
  /** The nodes whose live agents report a process of the guest. Absent if there are none. */
  readonly runsOn?: readonly string[];
  /** Whether the guest is running, as last reported by its node's agent. */
  readonly running: boolean;
  /** No agent has reported yet whether the guest is running. */
  readonly isUnreported?: true;
  /** The guest is running, but has a fault or fails its probe. */
  readonly isUnready?: true;
  /** The guest has run long enough to clear its crash history. Set only after a crash. */
  readonly isStable?: boolean;
  /** Nodes that lack something the guest needs to start, such as firmware or a bridge. */
  readonly unfitNodes?: readonly string[];
  /** Guests with a higher priority are evaluated first. Default: 0. */
  readonly priority?: number;
  /** Whether the guest's driver supports live migration. Otherwise the CRM relocates the guest. */
  readonly canMoveLive: boolean;
  /** How the guest may be moved. Default: live if possible, otherwise with a restart. */
  readonly migrationPolicy?: "LiveOnly" | "Restart";
  /** A live migration's handover that the Guest's status does not show yet. */
  readonly arrival?: Arrival;
  /** Nodes that are receiving the guest in a live migration, and have not resumed it. */
  readonly incomingOn?: readonly string[];
  /** Time-out of an ordinary stop. */
  readonly stopTimeoutSeconds?: number;
  /** Node -> the disk data that the guest would start from there. Absent if it has no local disks. */
  readonly data?: Readonly<Record<string, NodeData>>;
  /** Automatic recovery uses no copy older than this timestamp. If absent, any age is accepted. */
  readonly oldestData?: number;
  /** A volume that was removed from the guest and added again, and the node on which its disk remained. */
  readonly leftBehind?: { readonly volume: string; readonly node: string };
  /** When a storage failure stopped the guest's writes, in milliseconds since the epoch. */
  readonly wroteUntil?: number;
  /** The node on which a guest with local disks last ran, if that is not its bound node. */
  readonly ranOn?: string;
  /** The target of a forced recovery. The user has accepted the age of the data there. */
  readonly forcedTo?: string;
  /** The guest's operation lock, such as `backup`. Recovery removes locks that a dead node cannot release. */
  readonly lock?: string;
  /** The guest's configured size, for the static scheduler. A `cpu` of 0 means all CPUs of the node. */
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
      /** Node -> its topology domain, such as its rack. */
      readonly places: Readonly<Record<string, string>>;
      /** The maximum difference in guest count between a topology domain and the emptiest one. */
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
  /** Evidence of etcd restores. Each restore produces different strings. */
  readonly storeWentBack?: readonly string[];
  /** Members that have no ClusterNode. */
  readonly strangers?: readonly string[];
  /** When this CRM last saw an active quorum override. Until then an absent node may have been quorate. */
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

/** A write or action that a step requests. Effects must be applied in the order returned. */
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
  | {
      readonly type: "takeLease";
      readonly node: string;
      /** The node's guests that this fence does not recover. */
      readonly remaining: readonly string[];
    }
  /** Release a Lease that the CRM holds, so that the node's agent can reacquire it. */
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
      /** The guest has no HA, and should start on the new node. */
      readonly starts?: true;
      /** A forced move of a guest without HA from a host confirmed off. Valid only while that Lease is unchanged. */
      readonly forced?: true;
    }
  /** Bind the guest to the target of its live migration, and record its new run number. */
  | { readonly type: "recordArrival"; readonly guest: string; readonly node: string; readonly run: number }
  | { readonly type: "removeLock"; readonly guest: string; readonly lock: string }
  | { readonly type: "setDisarm"; readonly disarm: DisarmRecord | undefined }
  /** Write the Cluster's condition StoreWentBack. Setting it reloads all objects before the next step. */
  | { readonly type: "setStoreWentBack"; readonly record: StoreWentBackRecord | undefined };

export type EventClass = "decision" | "action" | "role" | "notice";
export type EventLevel = "info" | "notice" | "warning" | "err";

/** What happened: `kind` and `data` for machines, `reason` and `message` for people. */
export type HaEvent = { readonly [K in EventKind]: HaEventOf<K> }[EventKind];

export interface HaEventOf<K extends EventKind> {
  readonly class: EventClass;
  readonly kind: K;
  /** The name of the guest or node. Absent for events about the cluster. */
  readonly subject?: string;
  readonly about: "guest" | "node" | "cluster";
  readonly level: EventLevel;
  readonly reason: string;
  readonly message: string;
  readonly data: EventData[K] & { readonly repeats?: true };
}

export interface CrmParameters {
  readonly policy: CrmPolicy;
  /** The minimum absence before a node counts as lost without a fence proof, as when fence devices are to be used. */
  readonly leastAbsence: Milliseconds;
  /** A step begins a round when the last round began this long ago. 0: every step does. */
  readonly roundLength: Milliseconds;
  /** Rounds without work before `idle` is reported. */
  readonly idleRounds: number;
  /** A start waits up to this long for the agents of all members, so that all nodes can be chosen. */
  readonly startGrace: Milliseconds;
  /**
   * How long guests stay on a node that is being removed. Deleting a namespace deletes its nodes one by one, and that
   * must not move any guest.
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
  /** There has been no HA guest for `idleRounds` rounds, so a leader that holds a watchdog may close it. */
  readonly idle: boolean;
}

export interface DroppedRule {
  readonly rule: string;
  readonly reason: DropReason;
}
