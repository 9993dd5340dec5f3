/** Clients of a tiny guest on the guests' network of a lab. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { systemClock as clock } from "../../lib/clock.ts";
import { type Lab, waitFor } from "../lab/index.ts";
import { PATIENCE_MS } from "./live-guest.ts";

const BETWEEN_RECORDS_MS = 50;
const PING_MS = 10;

function busybox(lab: Lab, ...args: string[]): ChildProcessWithoutNullStreams {
  const inLab = ["nsenter", "--target", String(lab.record.holder?.pid), "--net", "--"];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...inLab, "busybox", ...args]);
  child.stdin.on("error", () => {});
  child.stderr.resume();
  return child;
}

export interface Pace {
  /** The pause between two records. */
  readonly pauseMs: number;
  /** The connection ends after this long without an answer. */
  readonly silenceMs: number;
}

export interface Records {
  /** The guest's boot id. */
  readonly boot: string;
  /** The last record before the first gap, on each of the two volumes. */
  readonly last: readonly number[];
}

/** Makes the guest write numbered records over one TCP connection, without reconnecting (e2e/lab/witness/records.go). */
export class RecordClient implements Disposable {
  /** The last record that the guest has acknowledged for both volumes. */
  acknowledged = 0;
  /** The longest wait for an acknowledgement. */
  slowestMs = 0;
  pauseMs: number;
  /** Why the connection has ended. */
  failure: Error | undefined;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #answers: AsyncIterator<string>;
  readonly #pace: Pace;
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(lab: Lab, address: string, pace: Pace) {
    this.#pace = pace;
    this.pauseMs = pace.pauseMs;
    this.#child = busybox(lab, "nc", address, "7000");
    this.#answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Retries until the guest answers, then continues after its existing records (`found`). */
  static connect(lab: Lab, address: string): Promise<{ client: RecordClient; found: Records }> {
    const attempt = () =>
      RecordClient.connectOnce(lab, address, { pauseMs: BETWEEN_RECORDS_MS, silenceMs: PATIENCE_MS });
    return waitFor(attempt, PATIENCE_MS, `the records of ${address}`, { intervalMs: 500 });
  }

  /** @throws if the guest does not answer */
  static async connectOnce(lab: Lab, address: string, pace: Pace): Promise<{ client: RecordClient; found: Records }> {
    const client = new RecordClient(lab, address, pace);
    const found = await client.check().catch((error: unknown) => {
      client[Symbol.dispose]();
      throw error;
    });
    client.acknowledged = Math.min(...found.last);
    client.#write().catch((error: Error) => (client.failure = error));
    return { client, found };
  }

  /** Has the guest read its disks. */
  async check(): Promise<Records> {
    const [boot = "", ...last] = (await this.#ask("check")).split(" ");
    return { boot, last: last.map(Number) };
  }

  /** Waits for more records. @throws if the connection has ended */
  async writesOn(): Promise<void> {
    const from = this.acknowledged;
    await waitFor(() => this.failure !== undefined || this.acknowledged > from + 2, PATIENCE_MS, "more records");
    if (this.failure !== undefined) throw this.failure;
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }

  async #write(): Promise<never> {
    for (;;) {
      const [next, askedAt] = [this.acknowledged + 1, clock.elapsedMs()];
      const answer = await this.#ask(`write ${next}`);
      if (answer !== String(next)) throw new Error(`record ${next}: the guest said ${answer}`);
      this.acknowledged = next;
      this.slowestMs = Math.max(this.slowestMs, clock.elapsedMs() - askedAt);
      await clock.sleep(this.pauseMs);
    }
  }

  #ask(request: string): Promise<string> {
    const answer = this.#turn.then(async () => {
      this.#child.stdin.write(`${request}\n`);
      const silence = setTimeout(() => this[Symbol.dispose](), this.#pace.silenceMs).unref();
      const { done, value } = await this.#answers.next().finally(() => clearTimeout(silence));
      if (done) throw new Error("the connection to the guest has ended");
      return value;
    });
    this.#turn = answer.catch(() => {});
    return answer;
  }
}

/** Pings the guest every 10 ms. Gaps are computed from ping's output, so delays in this process do not count. */
export class Pings implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  #last: number | undefined;
  #longest = 0;

  constructor(lab: Lab, address: string) {
    this.#child = busybox(lab, "ping", "-i", String(PING_MS / 1000), address);
    createInterface(this.#child.stdout).on("line", (line) => {
      const [, sequence, ms] = /seq=(\d+) .*time=([\d.]+)/.exec(line)?.map(Number) ?? [];
      if (sequence === undefined || ms === undefined) return;
      // The numbers have 16 bits.
      const lost = ((sequence - (this.#last ?? sequence - 1) - 1) << 16) >> 16;
      if (lost < 0) return;
      this.#last = sequence;
      this.#longest = Math.max(this.#longest, lost * PING_MS + ms);
    });
  }

  /** Waits for a reply. @returns the longest gap between replies since the last call, in milliseconds */
  async longestGap(): Promise<number> {
    const before = this.#last;
    await waitFor(() => this.#last !== before, PATIENCE_MS, "an answer to a ping", { intervalMs: PING_MS });
    const longest = this.#longest;
    this.#longest = 0;
    return Math.round(longest);
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }
}
