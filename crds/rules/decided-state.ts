import { HAState } from "../types.ts";

/** The valid values of `HAResource.status.state` that are not states of the CRM's state machine. */
const NEVER_DECIDED = ["Queued", "Starting", "Stopping", "Disabled"] as const;

/** The values of `HAResource.status.state` that the CRM's state machine uses. */
export type DecidedState = Exclude<HAState, (typeof NEVER_DECIDED)[number]>;

/** Whether the state belongs to the CRM's state machine. False for unknown states from a newer release. */
export function isDecided(state: HAState): state is DecidedState {
  return HAState.includes(state) && !(NEVER_DECIDED as readonly HAState[]).includes(state);
}
