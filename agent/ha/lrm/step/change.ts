/** One decision of the LRM as plain data: effects to execute, events to emit, and updates to its state. */
import { named } from "../../../../lib/named.ts";
import type { LrmEffect, LrmEvent, LrmMode, LrmState, Outcome } from "./types.ts";
import type { World } from "./world.ts";

export interface Change {
  readonly effects?: readonly LrmEffect[];
  readonly events?: readonly LrmEvent[];
  /** State fields to set. `undefined` deletes a field. */
  readonly state?: StateFields;
  /** Records a command's outcome, so that it is not executed again. */
  readonly ended?: { readonly guest: string; readonly uid: string; readonly outcome: Outcome };
  /** How often a guest has failed to start here since its last success. */
  readonly failedStarts?: { readonly guest: string; readonly count: number };
  /** The LRM's new mode. A change emits an event. */
  readonly mode?: LrmMode;
}

export type StateFields = {
  readonly [K in Exclude<keyof LrmState, "mode">]?: LrmState[K] | undefined;
};

/** Reports the end of a command to the CRM. */
export function answer(guest: string, uid: string, outcome: Outcome, { view }: World, message?: string): Change {
  // Never report a guest without HA as protected by the watchdog, which may be disarmed while that guest runs.
  const armed = view.watchdog.armed && named(view.guests, guest)?.withoutHa === undefined;
  const messageField = message === undefined ? {} : { message };
  return { ended: { guest, uid, outcome }, effects: [{ type: "report", guest, uid, outcome, armed, ...messageField }] };
}
