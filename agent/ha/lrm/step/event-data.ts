/** The structured data of each kind of LRM event. */

type Nothing = Readonly<Record<never, never>>;
/** The data of an LRM event that reports the outcome of an operation on a guest, such as a start. */
type Ended = { readonly message?: string; readonly repeats?: true };
type Move = { readonly mode: "live" | "restart"; readonly target: string | undefined };

export interface EventData {
  "boot.waits": { readonly after: string };
  "boot.passed-over": { readonly seconds: number };
  "start.begin": Nothing;
  "start.ok": Ended;
  "start.fail": Ended;
  "start.refused": Ended;
  "start.retry-here": { readonly n: number };
  "start.give-up": { readonly retries: number };
  "run.fail": Ended;
  "run.give-up": { readonly retries: number };
  "stop.begin": { readonly timeout?: number };
  "stop.ok": Ended;
  "stop.fail": Ended;
  "move.begin": Move;
  "move.ok": Move & Ended;
  "move.fail": Move & Ended;
  "move.given-up": Nothing;
  "move.skipped": { readonly reason: "already-running" };
  refused: { readonly reason: "wrong-node" };
  "role.state": { readonly from: string; readonly to: string };
  "role.idle": { readonly rounds: number };
  "role.exit": Nothing;
  "role.stop-blocked": { readonly guests: number; readonly repeats?: true };
  "lease.released": { readonly lease: "agent"; readonly cause: "disarm" | "idle" | "shutdown" };
  "lease.lost": { readonly why: string };
  "lease.lost-unarmed": { readonly guests: number; readonly repeats: true };
  "guest.stray": Nothing;
  "shutdown.requested": { readonly policy: string };
  "shutdown.plan": { readonly op: string; readonly plan: string; readonly policy?: string };
  "isolation.given-up": { readonly guests: number };
  "shutdown.given-up": { readonly plan: string; readonly guests: number; readonly heard: boolean };
  "notify.error-state": Nothing;
}

export type EventKind = keyof EventData;
