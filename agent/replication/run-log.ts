import type { Clock } from "../../lib/clock.ts";

const KEPT = 100;
const LONGEST = 2_000;

/**
 * What a run did, for people. The whole of it goes to the log of the agent, and the end of it into the status of the
 * job.
 */
export class RunLog {
  readonly #clock: Clock;
  readonly #lines: string[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get lines(): readonly string[] {
    return [...this.#lines];
  }

  add(line: string): void {
    const time = new Date(this.#clock.wallMs()).toISOString();
    this.#lines.push(`${time} ${line}`.slice(0, LONGEST));
    if (this.#lines.length > KEPT) this.#lines.shift();
  }
}
