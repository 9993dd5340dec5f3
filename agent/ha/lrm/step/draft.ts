/** Accumulates the state, effects and events of one `lrmStep` call, so that each decision sees the earlier ones. */
import type { Change, StateFields } from "./change.ts";
import { lrmEvent } from "./events.ts";
import type {
  LrmEffect,
  LrmEvent,
  LrmMode,
  LrmParameters,
  LrmState,
  LrmStepResult,
  LrmView,
  Milliseconds,
} from "./types.ts";
import type { World } from "./world.ts";

export class Draft implements World {
  readonly view: LrmView;
  readonly now: Milliseconds;
  readonly parameters: LrmParameters;
  readonly before: LrmState;
  state: LrmState;
  readonly effects: LrmEffect[] = [];
  readonly events: LrmEvent[] = [];

  constructor(state: LrmState, view: LrmView, now: Milliseconds, parameters: LrmParameters) {
    this.before = state;
    this.state = state;
    this.view = view;
    this.now = now;
    this.parameters = parameters;
  }

  get result(): LrmStepResult {
    return { state: this.state, effects: this.effects, events: this.events };
  }

  take(changes: readonly Change[]): void {
    for (const { effects = [], events = [], state, ended, failedStarts, mode } of changes) {
      this.effects.push(...effects);
      this.events.push(...events);
      if (state) this.#set(state);
      if (ended) {
        const { guest, uid, outcome } = ended;
        this.#set({ done: { ...this.state.done, [guest]: { uid, outcome } } });
      }
      if (failedStarts) {
        const { [failedStarts.guest]: _old, ...others } = this.state.startRetries;
        const { guest, count } = failedStarts;
        this.#set({ startRetries: count === 0 ? others : { ...others, [guest]: count } });
      }
      if (mode) this.#setMode(mode);
    }
  }

  #set(fields: StateFields): void {
    const after: Record<string, unknown> = { ...this.state, ...fields };
    for (const [key, value] of Object.entries(fields)) if (value === undefined) delete after[key];
    this.state = after as unknown as LrmState;
  }

  #setMode(mode: LrmMode): void {
    if (mode === this.state.mode) return;
    const change = { from: this.state.mode.toLowerCase(), to: mode.toLowerCase() };
    this.events.push(lrmEvent("role.state", undefined, change));
    this.state = { ...this.state, mode };
  }
}
