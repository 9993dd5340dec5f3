/**
 * Input and output of `lrmStep`. The LRM is the HA part of a node's agent. It holds the node's Lease while HA guests
 * may run here, and carries out the commands of the CRM. Everything is plain data. Times are milliseconds of one
 * monotonic clock of the caller.
 */
import type { ChosenData, DecidedState, HAOutcome as Outcome, WithoutHa } from "../../../../crds/index.ts";
import type { EventKind } from "./event-data.ts";
import type { LrmPolicy } from "./policy.ts";

export type Milliseconds = number;

/**
 * Idle: no HA guest needs the watchdog. Active: holds the Lease and serves HA guests. Lost: was active, but has lost
 * quorum or the Lease. Maintenance: active while guests move away.
 */
export type LrmMode = "Idle" | "Active" | "Lost" | "Maintenance";

export type { DecidedState, HAOutcome as Outcome } from "../../../../crds/index.ts";

/** A guest that belongs to this node or moves here: the CRM's record and the real state on this host. */
export interface LrmGuestView {
  readonly state: DecidedState;
  readonly node: string;
  readonly target?: string;
  readonly command: {
    readonly uid: string;
    readonly target?: string;
    readonly stopTimeoutSeconds?: number;
    readonly data?: ChosenData;
  };
  /** The run strategy of a guest without HA, which needs no watchdog and never causes a reset. Absent under HA. */
  readonly withoutHa?: WithoutHa;
  /** For a guest without HA: its command requests nothing, or already has a result. */
  readonly isSettled?: true;
  /** No eligible failover node has a copy of the guest's data. */
  readonly hasNoCopy?: true;
  readonly maxRestarts: number;
  /** Guests with a higher priority are handled first. Defaults to 0. */
  readonly priority?: number;
  /** The node to which the guest is bound (Guest.status.nodeName). */
  readonly owner: string;
  /** Whether the driver reports the guest as running here. "unknown" counts as running wherever that is safer. */
  readonly running: boolean | "unknown";
  /** Why the guest's last run failed. If set while it runs, the guest is in a crash loop and must be stopped. */
  readonly failure?: string;
  /** The guest has run long enough to reset its crash count. */
  readonly isStable?: boolean;
  /** The guest's driver supports live migration. */
  readonly canMoveLive: boolean;
  /** A lock on the guest (`backup`, `create` …) blocks start, stop and move. */
  readonly lock?: string;
}

/** A guest that is bound to this node, under HA or not. */
export interface BootGuest {
  readonly id: string;
  readonly vmid: number;
  /** The guest's `startOrder`. Guests without one start last. */
  readonly order?: number;
  /** The delay between this guest's start and the next one's. */
  readonly delay: Milliseconds;
  /** The guest runs on demand, and starts when its host boots. */
  readonly onBoot: boolean;
  readonly running: LrmGuestView["running"];
}

/** The guests that are still to be started in this boot of the host. */
export interface BootOrder {
  /** Groups of guests that start together, beginning with the current group. */
  readonly turns: readonly (readonly string[])[];
  /** When the current group may start, or last made progress. */
  readonly since: Milliseconds;
  /** The earliest time at which the next group may start. */
  readonly delayUntil: Milliseconds;
}

/** An operation on a guest that is running or has just finished. */
export interface LrmWork {
  readonly uid: string;
  readonly action: "start" | "stop" | "move";
  /** Set only for a move. */
  readonly mode?: "live" | "restart";
  readonly target?: string;
  /** Absent while the operation runs. */
  readonly outcome?: Outcome;
  readonly message?: string;
  /** The start was refused for a routine reason, which needs no warning. */
  readonly isRoutine?: boolean;
  /** The start was refused until a peer or an administrator acts, which may take days. */
  readonly isHeld?: boolean;
}

/** The runs of a guest under one start command. */
export interface LrmRuns {
  readonly uid: string;
  /** Crashes since the guest was last stable. */
  readonly crashes: number;
  /** A run has begun whose failure is not counted yet. */
  readonly isOpen: boolean;
}

export type ReportedMode = LrmMode | "Restart" | "Shutdown" | "Disarmed";

export type ShutdownKind = "agent-restart" | "reboot" | "power-off";
export type ShutdownPolicy = "conditional" | "freeze" | "failover" | "migrate";

export interface LrmView {
  readonly node: string;
  /** This host's corosync has recently reported quorum. */
  readonly quorate: boolean;
  /** Whether the cached objects are current. If not, `guests` may be stale, and no operation starts. */
  readonly storeReadable: boolean;
  readonly lease: {
    /**
     * The holder as last read. `self`: this boot of this host. `crm`: the CRM. `none`: free, or held by an earlier boot
     * of this host. `missing`: the Lease does not exist.
     */
    readonly holder: "self" | "crm" | "other" | "none" | "missing";
    /** leaseTransitions as last read. */
    readonly epoch: number;
    /**
     * Whether somebody took the Lease since this boot last wrote it, even if it has been given back. False: a later
     * epoch than the agent's is this boot's own. Absent: unknown, and then a later epoch means that it was taken.
     */
    readonly taken?: boolean;
    /** This boot lost the Lease while guests may have run here. It counts as fenced until it is reset. */
    readonly lost?: boolean;
    /** The Lease is older than this boot's last write, so etcd was restored. Its content is ignored. */
    readonly wentBack?: boolean;
  };
  /** The keeper's report. `armed` is true only while the device is open with the wanted time-out. */
  readonly watchdog: {
    readonly armed: boolean;
    readonly expiring: boolean;
    /** Why the last attempt to arm the watchdog failed, such as a missing or busy device. */
    readonly problem?: string;
  };
  /** The objects have not been relisted since the Lease was acquired. They may be stale, so no operation starts. */
  readonly unlisted?: boolean;
  /** Guests whose `node` or `target` is this node. */
  readonly guests: Readonly<Record<string, LrmGuestView>>;
  /** The guests bound to this node, for the boot order. Absent while they are unknown. */
  readonly bound?: readonly BootGuest[];
  /** HA guests that run on this host, but belong to another node and are not moving here. */
  readonly strays: readonly string[];
  /** The subset of `strays` whose node is not decided yet. They cause no StrayGuest event. */
  readonly undecided?: readonly string[];
  /** A live migration may resume a guest under HA here. The watchdog must stay armed. */
  readonly receives?: boolean;
  /** By guest. Ended work stays until the step returns `forgetWork`. */
  readonly work: Readonly<Record<string, LrmWork>>;
  /** The CRM has agreed to disarm. The agent releases Lease and watchdog. */
  readonly disarmed: boolean;
  /** The operator's maintenance flag of this node. */
  readonly maintenance: boolean;
  /** The host has left its cluster, and runs no guest of it. Absent: false. */
  readonly hasLeft?: boolean;
  /** The other hosts have quorum without this one, and the isolation policy is `GiveUp`. */
  readonly replaced?: boolean;
  /** This agent, or its host, is asked to stop. */
  readonly shutdown?: { readonly kind: ShutdownKind; readonly policy: ShutdownPolicy };
  /** The last mode that this agent reported. */
  readonly reportedMode?: ReportedMode;
  /** This step repeats within a round, after effects were applied. No counter advances, and no guest is retried. */
  readonly sameRound: boolean;
}

export type ShutdownPlan = "freeze" | "stop" | "drain" | "already-drained";

export interface LrmState {
  readonly mode: LrmMode;
  /** Epoch under which this agent holds the lease; absent when it does not. */
  readonly epoch?: number;
  /** How the current command of a guest ended: guest -> uid and outcome. */
  readonly done: Readonly<Record<string, { readonly uid: string; readonly outcome: Outcome }>>;
  /** Failed starts on this node since the last success. */
  readonly startRetries: Readonly<Record<string, number>>;
  /** Crash counters, by guest. */
  readonly runs?: Readonly<Record<string, LrmRuns>>;
  /** By guest: the backoff of a start that a mirror blocks. */
  readonly held?: Readonly<Record<string, { readonly since: Milliseconds; readonly until: Milliseconds }>>;
  readonly idleRounds: number;
  readonly lastRoundAt: Milliseconds;
  /** Since when the agent tries to arm the watchdog. Absent while it is armed. */
  readonly unarmedSince?: Milliseconds;
  /** The remaining boot order, once determined. Stored until a reboot, so that a restarted agent does not repeat it. */
  readonly boot?: BootOrder;
  /** Guests that were tried in this round. */
  readonly begun: readonly string[];
  readonly shutdownPlan?: ShutdownPlan;
  /** When the shutdown plan was chosen. */
  readonly shutdownSince?: Milliseconds;
  readonly shutdownHeardAt?: Milliseconds;
  /** The wait for the CRM has timed out, so the host stops its guests itself. */
  readonly shutdownGivenUp?: true;
  /** When all stops had finished while a possibly stale observation still showed running guests. */
  readonly shutdownStoppedAt?: Milliseconds;
  /** Set while this isolated host stops its guests for a failover: since when, and which it has tried to stop. */
  readonly isolation?: {
    readonly since: Milliseconds;
    readonly guests: readonly string[];
    /** Guests whose relocation was cancelled because of the isolation. */
    readonly cancelled?: readonly string[];
  };
  /** Guests that the shutdown plan has stopped, or tried to. */
  readonly shutdownStops: readonly string[];
  readonly exited: boolean;
}

export type LrmEffect =
  /** Acquire the Lease with the next epoch, if it is free or held by an earlier boot. A later view shows the result. */
  | { readonly type: "acquireLease" }
  | { readonly type: "renewLease" }
  | { readonly type: "releaseLease"; readonly cause: "disarm" | "idle" | "shutdown" | "leave" | "isolation" }
  | { readonly type: "armWatchdog" }
  /** Close the watchdog cleanly. Only if no HA guest runs here, all are frozen for a restart, or HA is disarmed. */
  | { readonly type: "disarmWatchdog"; readonly cause: "disarm" | "idle" | "shutdown" }
  /** The lease was lost to another: the host must reset. */
  | { readonly type: "expireWatchdog"; readonly why: string }
  | { readonly type: "start"; readonly guest: string; readonly uid: string; readonly data?: ChosenData }
  | {
      readonly type: "stop";
      readonly guest: string;
      readonly uid: string;
      readonly timeoutSeconds?: number;
      readonly why: "command" | "shutdown";
    }
  /** Kill the guest, then make a final sync to its reachable copies. */
  | { readonly type: "handOver"; readonly guest: string; readonly uid: string }
  | {
      readonly type: "move";
      readonly guest: string;
      readonly uid: string;
      readonly target: string;
      readonly mode: "live" | "restart";
    }
  /** End the running move of this guest as soon as possible. The guest may be stopped by then. */
  | { readonly type: "giveUpMove"; readonly guest: string }
  /** Write the result of the command. */
  | {
      readonly type: "report";
      readonly guest: string;
      readonly uid: string;
      readonly outcome: Outcome;
      /** The watchdog was armed in the view that this was decided on. */
      readonly armed: boolean;
      readonly message?: string;
    }
  /** Remove a finished operation whose result the step has processed. */
  | { readonly type: "forgetWork"; readonly guest: string }
  /** Write ClusterNode.status.lrm and the Lease's mode annotation. */
  | { readonly type: "setMode"; readonly mode: ReportedMode }
  /** The orderly shutdown is complete, so the process may exit and the host may go down. */
  | { readonly type: "exit" };

export interface LrmEvent {
  readonly class: "decision" | "action" | "role" | "notice";
  readonly kind: EventKind;
  readonly subject?: string;
  readonly about: "guest" | "node";
  readonly level: "info" | "notice" | "warning" | "err";
  readonly reason: string;
  readonly message: string;
  readonly data: Readonly<Record<string, unknown>>;
}

export interface LrmParameters {
  readonly policy: LrmPolicy;
  readonly maxWorkers: number;
  /** The maximum number of concurrent moves. */
  readonly maxMoves: number;
  /** The minimum time between two counted idle rounds. With 0, every round counts. */
  readonly roundLength: Milliseconds;
  /** Rounds without work before the watchdog is closed. */
  readonly idleRounds: number;
  /** How long command results wait for the watchdog to be armed. */
  readonly watchdogPatience: Milliseconds;
}

export interface LrmStepResult {
  readonly state: LrmState;
  readonly effects: readonly LrmEffect[];
  readonly events: readonly LrmEvent[];
}
