import type { Clock } from "../../../../lib/clock.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestKey } from "../../driver.ts";
import { runtimeFolder } from "../../names.ts";
import { MIGRATION_MONITOR, SHARED_MONITOR } from "../monitors.ts";
import { QmpClient, type QmpEvent } from "../qmp.ts";

/** QEMU answers nothing while it flushes its disks. */
const TIMEOUT_MS = 60_000;
const POLL_MS = 100;

export interface MigrationInfo {
  readonly status?: string;
  readonly "error-desc"?: string;
  readonly ram?: { readonly remaining: number; readonly "dirty-sync-count": number };
}

/** The QMP connection of one migration. Events only shorten its waits: the state is always asked for. */
export class MigrationMonitor implements Disposable {
  timeoutMs = TIMEOUT_MS;
  onEvent: (event: QmpEvent) => void = () => {};
  readonly #clock: Clock;
  #qmp: QmpClient | undefined;
  #woken = new AbortController();

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  static async connect(host: Host, clock: Clock, key: GuestKey): Promise<MigrationMonitor> {
    const monitor = new MigrationMonitor(clock);
    const folder = runtimeFolder(key);
    const name = (await host.folders.list(folder)).includes(MIGRATION_MONITOR) ? MIGRATION_MONITOR : SHARED_MONITOR;
    const onEvent = (event: QmpEvent) => {
      monitor.onEvent(event);
      monitor.#woken.abort();
    };
    monitor.#qmp = await QmpClient.connect(host.path(folder), name, { timeoutMs: TIMEOUT_MS, onEvent });
    return monitor;
  }

  readonly run = async <T = unknown>(command: string, args?: Readonly<Record<string, unknown>>): Promise<T> =>
    (await this.#qmp?.command(command, args, this.timeoutMs)) as T;

  async runState(): Promise<string> {
    return (await this.run<{ status: string }>("query-status")).status;
  }

  async enable(...capabilities: readonly string[]): Promise<void> {
    await this.run("migrate-set-capabilities", {
      capabilities: capabilities.map((capability) => ({ capability, state: true })),
    });
  }

  /** Tells the switches where the guest's addresses are. */
  async announce(): Promise<void> {
    await this.run("announce-self", { initial: 50, max: 550, rounds: 5, step: 100 });
  }

  async until(holds: () => Promise<boolean>, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      const woken = new AbortController();
      this.#woken = woken;
      if (await holds()) return;
      if (!woken.signal.aborted) await this.#clock.sleep(POLL_MS, woken.signal).catch(() => {});
    }
  }

  [Symbol.dispose](): void {
    this.#qmp?.[Symbol.dispose]();
  }
}
