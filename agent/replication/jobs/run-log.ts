import type { Clock } from "../../../lib/clock.ts";

const KEPT = 100;
const LONGEST = 2_000;

/** The log lines of one replication run. All go to the agent's log, and the last ones into the job's status. */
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
