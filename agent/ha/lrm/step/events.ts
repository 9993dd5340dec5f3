/** LRM events: `kind` and `data` are for programs, `reason` and `message` for users. */
import type { EventData, EventKind } from "./event-data.ts";
import type { LrmEvent } from "./types.ts";

const EVENTS: {
  readonly [K in EventKind]: {
    readonly class: LrmEvent["class"];
    readonly reason: string;
    readonly level?: LrmEvent["level"];
    readonly message: (subject: string, data: EventData[K]) => string;
  };
} = {
  "boot.waits": {
    class: "notice",
    reason: "WaitsForItsTurn",
    message: (s, d) =>
      `the host has booted, and starts ${s} after ${d.after} (spec.startOrder, spec.startDelaySeconds)`,
  },
  "boot.passed-over": {
    class: "notice",
    reason: "TurnMissed",
    level: "warning",
    message: (s, d) =>
      `${s} has not started within ${d.seconds} s of its turn; the host continues with the next guests`,
  },
  "start.begin": { class: "action", reason: "Starting", message: (s) => `starting ${s}` },
  "start.ok": { class: "action", reason: "Started", message: (s) => `${s} runs` },
  "start.fail": {
    class: "action",
    reason: "StartFailed",
    level: "warning",
    message: (s, d) => `${s} did not start${why(d)}`,
  },
  "start.retry-here": {
    class: "action",
    reason: "StartRetry",
    level: "warning",
    message: (s, d) => `${s} is tried again here (retry ${d.n})`,
  },
  "start.give-up": {
    class: "action",
    reason: "StartGivenUp",
    level: "err",
    message: (s, d) => `${s} did not start here (retries: ${d.retries})`,
  },
  "run.fail": { class: "action", reason: "GuestFailed", level: "warning", message: (s, d) => `${s} failed${why(d)}` },
  "run.give-up": {
    class: "action",
    reason: "StartGivenUp",
    level: "err",
    message: (s, d) => `${s} keeps failing here after ${d.retries} restarts`,
  },
  "stop.begin": { class: "action", reason: "Stopping", message: (s) => `stopping ${s}` },
  "stop.ok": { class: "action", reason: "Stopped", message: (s) => `${s} is stopped` },
  "stop.fail": {
    class: "action",
    reason: "StopFailed",
    level: "err",
    message: (s, d) => `${s} could not be stopped${why(d)}`,
  },
  "move.begin": {
    class: "action",
    reason: "Moving",
    message: (s, d) => `moving ${s} to node ${d.target} (${d.mode})`,
  },
  "move.ok": { class: "action", reason: "Moved", message: (s, d) => `${s} is on node ${d.target}` },
  "move.fail": {
    class: "action",
    reason: "MoveFailed",
    level: "err",
    message: (s, d) => `${s} could not be moved to node ${d.target}${why(d)}`,
  },
  "move.given-up": {
    class: "action",
    reason: "MoveGivenUp",
    message: (s) => `the move of ${s} was cancelled`,
  },
  "move.skipped": { class: "action", reason: "MoveSkipped", message: (s) => `${s} runs here already and stays` },
  refused: {
    class: "action",
    reason: "WrongNode",
    level: "err",
    message: (s) =>
      `command for ${s} refused: the guest does not belong to this node. Check where it is, then disable and enable its HAResource`,
  },
  "role.state": { class: "role", reason: "ModeChanged", message: (_, d) => `agent ${d.from} -> ${d.to}` },
  "role.idle": { class: "role", reason: "Idle", message: (_, d) => `no work for ${d.rounds} rounds` },
  "role.exit": { class: "role", reason: "Exit", message: () => "the agent has finished its ordered stop" },
  "role.stop-blocked": {
    class: "role",
    reason: "StopBlocked",
    level: "err",
    message: (_, d) =>
      `cannot stop in order: ${d.guests} guests still run here, so lease and watchdog stay as they are`,
  },
  "lease.released": { class: "role", reason: "LeaseReleased", message: (_, d) => `lease released (${d.cause})` },
  "lease.lost": {
    class: "notice",
    reason: "LeaseLost",
    level: "err",
    message: (_, d) => `the lease of this node was taken (${d.why}): this host must reset`,
  },
  "lease.lost-unarmed": {
    class: "notice",
    reason: "FencedUnarmed",
    level: "err",
    message: (_, d) =>
      `the lease of this node was taken, ${d.guests} guests may run here, and no armed watchdog resets this host; reset it if this repeats: nothing starts here meanwhile`,
  },
  "start.refused": {
    class: "action",
    reason: "StartRefused",
    level: "warning",
    message: (s, d) => `${s} is not started now${why(d)}`,
  },
  "guest.stray": {
    class: "notice",
    reason: "StrayGuest",
    level: "err",
    message: (s) => `guest ${s} runs here but belongs to another node; stop it here`,
  },
  "shutdown.requested": {
    class: "decision",
    reason: "ShutdownRequested",
    level: "notice",
    message: (_, d) => `host goes down (policy ${d.policy})`,
  },
  "shutdown.plan": {
    class: "decision",
    reason: "ShutdownPlan",
    level: "notice",
    message: (_, d) => `plan for ${d.op}: ${d.plan}`,
  },
  "isolation.given-up": {
    class: "notice",
    reason: "GuestsGivenUp",
    level: "warning",
    message: (_, d) =>
      `this host is cut off from the others, which have quorum without it: ${d.guests} guests end here and start there`,
  },
  "shutdown.given-up": {
    class: "decision",
    reason: "ShutdownNotWaited",
    level: "warning",
    message: (_, d) =>
      `plan ${d.plan} is abandoned: ${d.heard ? `the controllers have not done their part for ${d.guests} guests` : "without API server, lease or quorum"}; guests are stopped here`,
  },
  "notify.error-state": {
    class: "notice",
    reason: "GuestInError",
    level: "err",
    message: (s) => `guest ${s} is in state Error and left alone. Disable its HAResource to get it out`,
  },
};

export function lrmEvent<K extends EventKind>(kind: K, subject: string | undefined, data: EventData[K]): LrmEvent {
  const known = EVENTS[kind];
  return {
    class: known.class,
    kind,
    ...(subject === undefined ? {} : { subject }),
    about: subject === undefined ? "node" : "guest",
    level: known.level ?? "info",
    reason: known.reason,
    message: known.message(subject ?? "", data),
    data,
  };
}

function why({ message }: { readonly message?: string }): string {
  return message === undefined ? "" : `: ${message}`;
}
