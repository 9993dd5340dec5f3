/** Collects a simulation's output: one JSON object per event, in chronological order. */

import type { LrmEvent } from "../agent/ha/lrm/step/index.ts";
import type { HaEvent } from "../controllers/ha/step/index.ts";

export interface SimEvent {
  readonly i: number;
  readonly t: number;
  readonly actor?: "coordinator" | "agent" | "env" | "keeper";
  readonly at?: string;
  readonly class: string;
  readonly kind: string;
  readonly subject?: string;
  readonly [field: string]: unknown;
}

export class Recorder {
  readonly events: SimEvent[] = [];
  /** The first invariant violation that is not excused as a documented limit. */
  violation: SimEvent | undefined;
  onEvent: ((event: SimEvent) => void) | undefined;

  /** Records a simulation event. @param t its time, in virtual seconds */
  add(t: number, event: Readonly<Record<string, unknown>> & { readonly class: string; readonly kind: string }): void {
    const kind = event.actor === "coordinator" ? scenarioKind(event.kind) : event.kind;
    const added: SimEvent = { i: this.events.length, t: Math.round(t * 1000) / 1000, ...event, kind };
    this.events.push(added);
    if (added.class === "violation" && added.because === undefined) this.violation ??= added;
    this.onEvent?.(added);
  }

  addStepEvents(
    t: number,
    actor: "coordinator" | "agent",
    at: string | undefined,
    events: readonly (HaEvent | LrmEvent)[],
  ): void {
    for (const event of events) {
      const { next, ...data }: Readonly<Record<string, unknown>> = event.data;
      this.add(t, {
        actor,
        ...(at === undefined ? {} : { at }),
        class: event.class,
        kind: event.kind,
        ...(event.subject === undefined ? {} : { subject: event.subject }),
        ...data,
        // biome-ignore lint/suspicious/noThenProperty: the scenario format names it so, and nothing awaits an event
        ...(next === undefined ? {} : { then: next }),
        ...(event.level === "info" ? {} : { level: event.level }),
      });
    }
  }
}

/** Translates the kind of a CRM event for scenario files, which call a guest a "service". */
function scenarioKind(kind: string): string {
  return kind.replace(/^guest\./, "service.").replace("without-guests", "without-services");
}
