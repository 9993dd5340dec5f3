/** The types shared by the rules of the CRM's guest state machine. */
import type { Change } from "./change.ts";
import type { EventData } from "./event-data.ts";
import { haEvent } from "./events.ts";
import type { GuestRecord, GuestView } from "./types.ts";
import type { World } from "./world.ts";

export interface Case {
  readonly id: string;
  readonly record: GuestRecord;
  readonly view: GuestView;
}

/** One rule of the guest state machine. Returns undefined if it does not apply, and the next rule is evaluated. */
export type Rule = (guest: Case, world: World) => Change | undefined;

/** Puts the guest into Error, which requires manual intervention. */
export function fail({ id }: Case, data: EventData["guest.failed"]): Change {
  return { events: [haEvent("guest.failed", id, data)], to: "Error" };
}
