import type { Guest } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import { type GuestWatch, StartRefused } from "../../guests/drivers/index.ts";
import type { StartPermit } from "../../operations/owner/index.ts";
import { sharedCall } from "../../runtime/index.ts";
import { barrier } from "./barrier.ts";
import type { StartGate } from "./start-gate.ts";

interface LeaseHolder {
  startBatchSize(): number;
  renewLeaseNow(signal: AbortSignal): Promise<void>;
}

/** Keeps two nodes from starting the same guest, by recording and verifying each start through the API server. */
export class LeaseStartPermit implements StartPermit {
  readonly #gate: StartGate;
  readonly #guests: GuestWatch;
  readonly #awaitBatch: () => Promise<void>;
  readonly #renewLease: (signal: AbortSignal) => Promise<void>;

  constructor({ clock, guests }: { clock: Clock; guests: GuestWatch }, gate: StartGate, lrm: LeaseHolder) {
    this.#gate = gate;
    this.#guests = guests;
    this.#awaitBatch = barrier(clock, () => lrm.startBatchSize());
    // Concurrent guest starts share one Lease renewal. Any start's AbortSignal will do: all fire when the agent stops.
    this.#renewLease = sharedCall((signal: AbortSignal) => lrm.renewLeaseNow(signal));
  }

  async confirm(guest: string, command: string, before?: Guest, assumed?: Guest): Promise<Guest> {
    await this.#awaitBatch();
    return this.#gate.confirm(guest, command, before, assumed);
  }

  async announce(guest: string, signal: AbortSignal): Promise<void> {
    await this.#awaitBatch();
    this.#guests.expect(guest);
    await this.#renewLease(signal).catch((error: unknown) => {
      const { reason, message } = classify(error);
      throw new StartRefused(reason, `Guest "${guest}": its start can't be announced: ${message}`, { cause: error });
    });
  }

  recordStart(guest: Guest): Promise<number | undefined> {
    return this.#guests.recordStart(guest);
  }

  ended(guest: string): void {
    this.#guests.settled(guest);
  }
}
