import type { Clock } from "../../../../lib/clock.ts";
import { classify, QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { GuestKey, GuestProcess, GuestStatus } from "../driver.ts";
import { guestId } from "../names.ts";
import type { Commands } from "./qmp.ts";
import { completedWrites, limitWrites, type Qmp, stallWrites } from "./write-limits.ts";

export interface PausesOptions {
  readonly host: Host;
  readonly clock: Clock;
  readonly state: (guest: GuestProcess) => Promise<GuestStatus>;
  readonly withQmp: <T>(key: GuestKey, work: (qmp: Commands) => Promise<T>) => Promise<T>;
}

const TIMEOUT_MS = 15_000;
const RESUME_ATTEMPTS = 3;
const RESUME_PAUSE_MS = 500;
/**
 * The folder of marker files for machines paused for a snapshot. It is outside the guests' tmpfs, which can fill up.
 */
const PAUSED = PATHS.paused;
/** The text of a machine's pause marker file while a snapshot blocks only its disk writes, and not its CPUs. */
const WRITES = "writes";

/** Pauses machines for snapshots. A marker file ensures that they are resumed even if the agent dies. */
export class Pauses {
  readonly #options: PausesOptions;

  constructor(options: PausesOptions) {
    this.#options = options;
  }

  /** Resumes a machine left paused after a snapshot, by an agent crash or a failed QMP `cont`. Returns true if so. */
  async resumeForgotten(key: GuestKey): Promise<boolean> {
    if ((await this.#markOf(key)) === undefined) return false;
    await this.#options.withQmp(key, (qmp) => this.#continue(key, qmp));
    return true;
  }

  /** Removes the pause marker, after a resume or before a new start. */
  async forget(key: GuestKey): Promise<void> {
    await this.#options.host.removeFile(mark(key));
  }

  /**
   * Checks whether a machine is already stopped or paused, so that a snapshot need not pause it.
   * @returns undefined if the machine runs, or an earlier snapshot left it paused
   * @throws QuorateError Locked if the machine is neither running, paused nor stopped
   */
  async atRest(guest: GuestProcess): Promise<"Stopped" | "Paused" | undefined> {
    // An empty marker file means that the agent paused the machine for a snapshot. Read it before the machine's state:
    // otherwise such a pause that ends between the two reads would be mistaken for a user's pause.
    const forgotten = (await this.#markOf(guest)) === "";
    const { state, message } = await this.#options.state(guest);
    if (state === "Stopped" || (state === "Paused" && !forgotten)) return state;
    if (state !== "Running" && state !== "Paused") {
      throw new QuorateError("Locked", `guest "${guest.name}" cannot be paused, it is ${state}: ${message ?? ""}`);
    }
    return undefined;
  }

  /** Pauses the machine, with all its writes on disk. Call `resume` even if this fails. */
  async pause(key: GuestKey): Promise<void> {
    const { host, withQmp } = this.#options;
    await withQmp(key, async (qmp) => {
      if ((await this.#markOf(key)) === WRITES) await this.#continue(key, qmp);
      // Write the marker file before pausing, so that a restarted agent knows that it must resume the machine.
      await host.writeFileAtomic(mark(key), "", { mode: 0o600 });
      await qmp.command("stop", undefined, TIMEOUT_MS);
    });
  }

  /**
   * Blocks disk writes while the machine keeps running. Call `resume` even if this fails.
   * @returns a check that no write has completed since
   */
  async holdWrites(key: GuestKey): Promise<() => Promise<boolean>> {
    const { host, clock, withQmp } = this.#options;
    const qmp: Qmp = (command, args) => withQmp(key, (client) => client.command(command, args, TIMEOUT_MS));
    await host.writeFileAtomic(mark(key), WRITES, { mode: 0o600, untilReset: true });
    const before = await stallWrites(qmp, clock);
    return async () => (await completedWrites(qmp)) === before;
  }

  /** Resumes the machine after a snapshot. Retries a few times, because QMP may time out on a busy host. */
  async resume(key: GuestKey): Promise<void> {
    const { clock, withQmp } = this.#options;
    for (let attempt = 1; ; attempt++) {
      try {
        return await withQmp(key, (qmp) => this.#continue(key, qmp));
      } catch (error) {
        if (attempt < RESUME_ATTEMPTS) await clock.sleep(RESUME_PAUSE_MS);
        else {
          const why = `guest "${key.name}" was paused for a snapshot and does not resume: ${classify(error).message}; it is tried again every few seconds`;
          throw new QuorateError("NotResumed", why, { cause: error });
        }
      }
    }
  }

  async #continue(key: GuestKey, qmp: Commands): Promise<void> {
    const held = await this.#markOf(key);
    if (held === WRITES) await limitWrites((name, args) => qmp.command(name, args, TIMEOUT_MS), 0);
    // Resume the machine only if it was paused for a snapshot, and not, for example, by a live migration.
    else if (held !== undefined) await qmp.command("cont", undefined, TIMEOUT_MS);
    await this.forget(key);
  }

  async #markOf(key: GuestKey): Promise<string | undefined> {
    return (await this.#options.host.readFile(mark(key)))?.toString();
  }
}

function mark(key: GuestKey): string {
  return `${PAUSED}/${guestId(key)}`;
}
