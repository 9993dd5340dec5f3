import { systemClock as clock } from "../../../lib/clock.ts";
import { type Lab, waitFor } from "../../lab/index.ts";
import { PATIENCE_MS } from "../all-features.ts";
import { RecordClient } from "../live-clients.ts";

const PACE = { pauseMs: 400, silenceMs: 6_000 };

/** Numbers of records, both ends included. */
export interface Span {
  readonly least: number;
  readonly most: number;
}

export function isWithin(records: number, { least, most }: Span): boolean {
  return records >= least && records <= most;
}

/** Has a guest write numbered records wherever it runs, and notes each time that acknowledged ones are missing. */
export class Ledger implements Disposable {
  /** Each connection at which the guest had fewer records than it had acknowledged. The caller empties it. */
  readonly losses: { readonly acknowledged: number; readonly found: number }[] = [];
  /** The records that the guest had at each connection. */
  readonly found: number[] = [];
  acknowledged = 0;
  /** An upper bound on the records on any disk, allowing for an unacknowledged write. */
  most = 0;
  /** The acknowledged record count over time, reduced by later losses. */
  #history: { ms: number; records: number }[] = [];
  #isOver = false;

  constructor(lab: Lab, address: string) {
    void this.#write(lab, address);
  }

  at(wallMs: number): number {
    return this.#history.findLast(({ ms }) => ms <= wallMs)?.records ?? 0;
  }

  /** Waits until records are acknowledged that were written after this call. */
  async untilWriting(what: string): Promise<void> {
    const since = clock.wallMs();
    const writes = () => new Set(this.#history.filter(({ ms }) => ms > since).map(({ records }) => records)).size > 2;
    await waitFor(writes, PATIENCE_MS, `${what} to write records`, { intervalMs: PACE.pauseMs });
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
  }

  async #write(lab: Lab, address: string): Promise<void> {
    while (!this.#isOver) {
      const connection = await RecordClient.connectOnce(lab, address, PACE).catch(() => undefined);
      using client = connection?.client;
      if (connection !== undefined) this.#connected(Math.min(...connection.found.last));
      do {
        await clock.sleep(PACE.pauseMs);
        if (client !== undefined) this.#acknowledge(client.acknowledged);
      } while (client !== undefined && client.failure === undefined && !this.#isOver);
    }
  }

  #connected(found: number): void {
    this.found.push(found);
    if (found >= this.acknowledged) return;
    this.losses.push({ acknowledged: this.acknowledged, found });
    this.#history = this.#history.map(({ ms, records }) => ({ ms, records: Math.min(records, found) }));
  }

  #acknowledge(records: number): void {
    this.acknowledged = records;
    this.most = Math.max(this.most, records + 2);
    this.#history.push({ ms: clock.wallMs(), records });
  }
}
