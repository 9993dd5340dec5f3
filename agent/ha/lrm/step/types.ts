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
 * Idle: no lease, nothing runs under HA. Active: holds the lease. Lost: was active, cannot renew. Maintenance: active,
 * guests leave.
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
  /** Absent: it is under HA. Any other guest needs no watchdog, and no host is reset because of it. */
  readonly withoutHa?: WithoutHa;
  /** Of a guest without HA: its command asks for nothing, or has been answered. */
  readonly isSettled?: true;
  /** No other node that may take it has a copy of its data. */
  readonly hasNoCopy?: true;
  readonly maxRestarts: number;
  /** Work for guests with a higher one begins first. Absent: 0. */
  readonly priority?: number;
  /** Where the guest's binding says it belongs (Guest.status.nodeName). */
  readonly owner: string;
  /** Whether it runs on this node, as the driver says now. "unknown" counts as running wherever that is safer. */
  readonly running: boolean | "unknown";
  /** The failure that ended its last run. While it runs: it is in a crash loop, and has to be stopped. */
  readonly failure?: string;
  /** It has run for so long that earlier crashes do not count. */
  readonly isStable?: boolean;
  /** The driver can move it live while it runs. */
  readonly canMoveLive: boolean;
  /** A lock on the guest (`backup`, `create` …) blocks start, stop and move. */
  readonly lock?: string;
}

/** A guest that is bound to this node, under HA or not. */
export interface BootGuest {
  readonly id: string;
  readonly vmid: number;
  /** Absent: after all that have one. */
  readonly order?: number;
  /** From its start to that of the next guest. */
  readonly delay: Milliseconds;
  /** It runs on demand, and starts with its host. */
  readonly onBoot: boolean;
  readonly running: LrmGuestView["running"];
}

/** The guests that are still to be started in this boot of the host. */
export interface BootOrder {
  /** The guests of a turn start together. The first turn is the present one. */
  readonly turns: readonly (readonly string[])[];
  /** When the present turn begins, or last made progress. */
  readonly since: Milliseconds;
  /** The next turn begins no earlier. */
  readonly delayUntil: Milliseconds;
}

/** Work of one guest that the shell runs or has just ended. */
export interface LrmWork {
  readonly uid: string;
  readonly action: "start" | "stop" | "move";
  /** Of a move. */
  readonly mode?: "live" | "restart";
  readonly target?: string;
  /** Absent: still running. */
  readonly outcome?: Outcome;
  readonly message?: string;
  /** Of a refused start: nothing is wrong, it only has to wait. */
  readonly isRoutine?: boolean;
  /** Of a refused start: it waits for a peer or a person, which may take days. */
  readonly isHeld?: boolean;
}

/** The runs of a guest under one start command. */
export interface LrmRuns {
  readonly uid: string;
  /** Since it was last stable. */
  readonly crashes: number;
  /** A run has begun whose failure is not counted yet. */
  readonly isOpen: boolean;
}

export type ReportedMode = LrmMode | "Restart" | "Shutdown" | "Disarmed";

export type ShutdownKind = "agent-restart" | "reboot" | "power-off";
export type ShutdownPolicy = "conditional" | "freeze" | "failover" | "migrate";

export interface LrmView {
  readonly node: string;
  /** Corosync of this host is quorate, freshly proven. */
  readonly quorate: boolean;
  /** The objects could be read, so `guests` is fresh. False: `guests` may be old, and nothing new is begun. */
  readonly storeReadable: boolean;
  readonly lease: {
    /**
     * Who holds it, as last read. `self`: this boot of this host. `crm`: the CRM took it. `none`: nobody, or an earlier
     * boot of this host.
     * `missing`: there is no Lease, so nobody can have taken it either.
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
    /** The Lease is older than this boot's own last write, so the store went back in time. Its content is ignored. */
    readonly wentBack?: boolean;
  };
  /** The keeper's report. `armed` is true only while the device is open with the wanted time-out. */
  readonly watchdog: {
    readonly armed: boolean;
    readonly expiring: boolean;
    /**
     * Why the last try to arm the device failed: it is missing, or another program has it. Also absent when nobody
     * tried.
     */
    readonly problem?: string;
  };
  /**
   * The objects have not been read with quorum since the Lease was acquired. They may be too old, so nothing is begun.
   */
  readonly unlisted?: boolean;
  /** Guests whose `node` or `target` is this node. */
  readonly guests: Readonly<Record<string, LrmGuestView>>;
  /** Absent: not known, so the order of this boot is not fixed yet. */
  readonly bound?: readonly BootGuest[];
  /** HA guests that run on this host, but belong to another node and are not moving here. */
  readonly strays: readonly string[];
  /** The strays that HA has given to no node yet. Nobody is told to stop them. Absent: none. */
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
  /**
   * This host has no quorum, others have it without this host, and the cluster wants it to give its guests up then.
   * Absent: false.
   */
  readonly replaced?: boolean;
  /** This agent, or its host, is asked to stop. */
  readonly shutdown?: { readonly kind: ShutdownKind; readonly policy: ShutdownPolicy };
  /** The last mode that this agent reported, as the store has it. */
  readonly reportedMode?: ReportedMode;
  /** Step again in the same round after effects were applied: no counter moves and no guest is tried twice. */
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
  /** By guest. Absent: none. */
  readonly runs?: Readonly<Record<string, LrmRuns>>;
  /** By guest: the backoff of a start that is held. */
  readonly held?: Readonly<Record<string, { readonly since: Milliseconds; readonly until: Milliseconds }>>;
  readonly idleRounds: number;
  readonly lastRoundAt: Milliseconds;
  /** Since when the agent tries to arm the watchdog. Absent while it is armed. */
  readonly unarmedSince?: Milliseconds;
  /**
   * Absent: not fixed yet. The shell keeps it until the host is reset, so that a new agent starts no guest a second
   * time.
   */
  readonly boot?: BootOrder;
  /** Guests that were tried in this round. */
  readonly begun: readonly string[];
  readonly shutdownPlan?: ShutdownPlan;
  /** When the plan was made, and when the CRM could last do its part in it. */
  readonly shutdownSince?: Milliseconds;
  readonly shutdownHeardAt?: Milliseconds;
  /** The host has waited for the CRM in vain. So it stops its guests itself. */
  readonly shutdownGivenUp?: true;
  /** When all stops had ended while some guests still seemed to run. What was seen of them may be older. */
  readonly shutdownStoppedAt?: Milliseconds;
  /**
   * Since when this host gives up its guests because others have quorum without it, and those it has ended, or tried
   * to.
   */
  readonly isolation?: {
    readonly since: Milliseconds;
    readonly guests: readonly string[];
    /** Guests whose move by restart was cancelled for it. */
    readonly cancelled?: readonly string[];
  };
  /** Guests that the shutdown plan has stopped, or tried to. */
  readonly shutdownStops: readonly string[];
  readonly exited: boolean;
}

export type LrmEffect =
  /**
   * Compare-and-swap the Lease to this holder, epoch + 1, only if nobody (or this node's earlier boot) holds it. Seen
   * in a later view.
   */
  | { readonly type: "acquireLease" }
  | { readonly type: "renewLease" }
  | { readonly type: "releaseLease"; readonly cause: "disarm" | "idle" | "shutdown" | "leave" | "isolation" }
  | { readonly type: "armWatchdog" }
  /** Magic close. Only with no HA guest running here, or all frozen for an ordered restart, or disarmed. */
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
  /** End the guest at once, then send what its copies lack to the nodes that are reached. */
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
  /** The step has taken the result of this ended work. The shell can forget it. */
  | { readonly type: "forgetWork"; readonly guest: string }
  /** Write ClusterNode.status.lrm and the Lease's mode annotation. */
  | { readonly type: "setMode"; readonly mode: ReportedMode }
  /** The agent has done everything for its stop. The shell ends the process and lets the host go down. */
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
  /** Running moves at once. */
  readonly maxMoves: number;
  /** An idle step counts as a round when the last round is this long ago. 0: every step does. */
  readonly roundLength: Milliseconds;
  /** Rounds without work before the watchdog is closed. */
  readonly idleRounds: number;
  /** The agent tries to arm the watchdog for this long. Then it answers without it. */
  readonly watchdogPatience: Milliseconds;
}

export interface LrmStepResult {
  readonly state: LrmState;
  readonly effects: readonly LrmEffect[];
  readonly events: readonly LrmEvent[];
}
