/** A decision by one part of the step, as plain data. `Draft.take` applies it. */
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
  /** The new mode. If it has changed, there is an event. */
  readonly mode?: LrmMode;
}

export type StateFields = {
  readonly [K in Exclude<keyof LrmState, "mode">]?: LrmState[K] | undefined;
};

/** Reports the end of a command to the CRM. */
export function answer(guest: string, uid: string, outcome: Outcome, { view }: World, message?: string): Change {
  // The watchdog may be closed at any time while a guest without HA runs.
  const armed = view.watchdog.armed && named(view.guests, guest)?.withoutHa === undefined;
  const said = message === undefined ? {} : { message };
  return { ended: { guest, uid, outcome }, effects: [{ type: "report", guest, uid, outcome, armed, ...said }] };
}
