import type { Clock } from "../../../../lib/clock.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { GuestFault, GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { pollUntil } from "./answer-within.ts";
import type { MonitorAccess } from "./monitors.ts";
import type { QmpEvent } from "./qmp.ts";

/** A folder with the last QEMU run state of each machine that was killed because it had failed. */
const FAILED = PATHS.failed;
/** How long a write error is still reported after the machine is resumed, since QEMU's retry may fail again. */
const RETRY_MS = 2_000;

/** The QEMU run states from which a machine cannot resume without a reset. */
const FAILURES: ReadonlyMap<string, GuestFault> = new Map([
  ["guest-panicked", { reason: "Panicked", message: "its kernel panicked; kubectl quorate logs shows its console" }],
  [
    "watchdog",
    { reason: "WatchdogFired", message: "it hung, and its watchdog fired; kubectl quorate logs shows its console" },
  ],
  [
    "internal-error",
    { reason: "EmulatorError", message: "QEMU or KVM had an internal error; see the kernel log of the host" },
  ],
]);

/** Diagnoses and handles machines that QEMU has paused for a failed write or a fatal error. */
export class Faults {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #monitors: MonitorAccess;
  /** Machines whose last failed write hit a quota. QEMU reports that only in the BLOCK_IO_ERROR event. */
  readonly #overQuota = new Set<string>();
  readonly #retried = new Map<string, { readonly at: number; readonly fault: GuestFault }>();

  constructor(host: Host, clock: Clock, monitors: MonitorAccess) {
    this.#host = host;
    this.#clock = clock;
    this.#monitors = monitors;
  }

  heard(key: GuestKey, { event, data }: QmpEvent): void {
    if (event !== "BLOCK_IO_ERROR") return;
    if (/quota/i.test(String((data as { reason?: unknown } | undefined)?.reason))) this.#overQuota.add(guestId(key));
    else this.#overQuota.delete(guestId(key));
  }

  /** The machine's current fault, such as a full disk or a panic. @param runState from QEMU's `query-status` */
  async of(key: GuestKey, runState: string): Promise<GuestFault | undefined> {
    if (runState === "io-error") return this.#writeFault(key);
    const retried = this.#retried.get(guestId(key));
    const isRetrying =
      runState === "running" && retried !== undefined && this.#clock.elapsedMs() - retried.at < RETRY_MS;
    return isRetrying ? retried.fault : FAILURES.get(runState);
  }

  /** Resumes a machine after a failed write, or resets it after a fatal error. @param runState QEMU's run state */
  async resume(key: GuestKey, runState: string): Promise<void> {
    const fault = runState === "io-error" ? await this.#writeFault(key) : FAILURES.get(runState);
    if (fault === undefined) return;
    this.#retried.set(guestId(key), { at: this.#clock.elapsedMs(), fault });
    await this.#monitors.with(key, async (qmp) => {
      const isStillFailed = async () =>
        FAILURES.has(((await qmp.command("query-status")) as { status: string }).status);
      if (FAILURES.has(runState)) {
        await qmp.command("system_reset");
        // QEMU acknowledges `system_reset` before it resets the machine, so wait for the run state to change.
        await pollUntil(this.#clock, async () => !(await isStillFailed()), RETRY_MS);
      }
      await qmp.command("cont");
    });
  }

  /** Stops QEMU with `end` if `runState` is fatal, such as a panic. @returns `runState`, or undefined if stopped */
  async endIfFailed(key: GuestKey, runState: string, end: () => Promise<void>): Promise<string | undefined> {
    if (!FAILURES.has(runState)) return runState;
    await this.#host.writeFileAtomic(mark(key), runState, { mode: 0o600, untilReset: true });
    await end();
    return undefined;
  }

  /** The failure with which the machine's last run on this host ended. */
  async last(key: GuestKey): Promise<GuestFault | undefined> {
    return FAILURES.get(String(await this.#host.readFile(mark(key))));
  }

  /** The names of the machines whose last run on this host ended with a failure. */
  async failed(namespace: string): Promise<string[]> {
    const ids = await this.#host.folders.list(FAILED);
    return ids.filter((id) => id.startsWith(`${namespace}.`)).map((id) => id.slice(namespace.length + 1));
  }

  async forget(key: GuestKey): Promise<void> {
    this.#retried.delete(guestId(key));
    this.#overQuota.delete(guestId(key));
    await this.#host.removeFile(mark(key));
  }

  async #writeFault(key: GuestKey): Promise<GuestFault> {
    return this.#describe(key, await this.#monitors.command(key, "query-block"));
  }

  #describe(key: GuestKey, blocks: unknown): GuestFault {
    const failed = (blocks as { qdev?: string; "io-status"?: string }[]).find(
      (each) => (each["io-status"] ?? "ok") !== "ok",
    );
    const [, name] = /volume-([a-z0-9-]{1,32})/.exec(failed?.qdev ?? "") ?? [];
    const volume = name === undefined ? "a volume" : `volume "${name}"`;
    if (failed?.["io-status"] === "nospace" || this.#overQuota.has(guestId(key)))
      return {
        reason: "NoSpace",
        message: `it is paused: the storage of ${volume} is full. Free some space, and it resumes by itself`,
      };
    return {
      reason: "IOError",
      message: `it is paused: writes to ${volume} fail. Repair the storage, and it resumes by itself`,
    };
  }
}

function mark(key: GuestKey): string {
  return `${FAILED}/${guestId(key)}`;
}
