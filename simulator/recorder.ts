/** Collects a simulation's output: one JSON object per event, in chronological order. */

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
}

/** Translates the kind of a CRM event for scenario files, which call a guest a "service". */
function scenarioKind(kind: string): string {
  return kind.replace(/^guest\./, "service.").replace("without-guests", "without-services");
}
