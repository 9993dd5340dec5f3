import type { Guest, ReplicationJob } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { SyncSource } from "./mechanics/index.ts";
import { type SyncParts, syncVolumes } from "./parts.ts";
import { lockForRun, sendRun } from "./runs.ts";
import type { SourceView } from "./step.ts";

/** How long a run's result counts. The next run begins only afterwards. */
const RECENT_MS = 5_000;
const STATE_EVERY_MS = 2_000;

/** One guest's runs during a session. The source must not await them, or it would not notice a lost target. */
export class BackgroundRuns {
  readonly #parts: SyncParts;
  readonly #source: SyncSource;
  #run = { beganAt: -Infinity, endedAt: -Infinity, succeeded: false };
  readonly #state: { checkedAt: number; sent?: string } = { checkedAt: -Infinity };

  constructor(parts: SyncParts, source: SyncSource) {
    this.#parts = parts;
    this.#source = source;
  }

  /** Whether a run that began after `since` has just succeeded. */
  isCaughtUp(since: number): boolean {
    return this.#run.succeeded && this.#run.beganAt >= since && this.#isRecent();
  }

  /** Starts a run when UEFI variables or TPM state change, as they are not replicated synchronously. */
  async followState({ guest, job, session }: SourceView, signal: AbortSignal): Promise<void> {
    const now = this.#parts.clock.elapsedMs();
    if (!guest || !job || session?.state !== "Joined" || now - this.#state.checkedAt < STATE_EVERY_MS) return;
    this.#state.checkedAt = now;
    if (syncVolumes(this.#parts, guest).others.length === 0) return;
    const fingerprint = await this.#source.stateFingerprint(guest.metadata.name, guest.metadata.uid);
    if (fingerprint === this.#state.sent) return;
    void this.send(guest, job, signal).then((succeeded) => {
      if (succeeded) this.#state.sent = fingerprint;
    });
  }

  /** Sends a snapshot to the target. @returns false if that fails, or is not due */
  async send(guest: Guest, job: ReplicationJob, signal: AbortSignal, isAwaited = false): Promise<boolean> {
    const { clock, log } = this.#parts;
    if (this.#isRecent()) return false;
    this.#run = { beganAt: clock.elapsedMs(), endedAt: Infinity, succeeded: false };
    try {
      using turn = await lockForRun(this.#parts, job, signal);
      await sendRun(this.#parts, guest, job, turn.signal, isAwaited);
      this.#run.succeeded = true;
    } catch (error) {
      log.warn({ guest: guest.metadata.name }, `not replicated: ${classify(error).message}`);
    }
    this.#run.endedAt = clock.elapsedMs();
    return this.#run.succeeded;
  }

  #isRecent(): boolean {
    return this.#parts.clock.elapsedMs() - this.#run.endedAt < RECENT_MS;
  }
}
