import type { Clock } from "../../../../../lib/clock.ts";
import type { GuestKey } from "../../driver.ts";
import { runtimeFolder } from "../../names.ts";
import { pollPauseMs } from "../answer-within.ts";
import type { OpenLine, QmpConnection } from "../monitors.ts";
import type { QmpEvent } from "../qmp.ts";

/** The timeout of a migration's QMP commands. It is long, because QEMU does not respond while it flushes disks. */
const TIMEOUT_MS = 60_000;

export interface MigrationInfo {
  readonly status?: string;
  readonly "error-desc"?: string;
  readonly ram?: { readonly remaining: number; readonly "dirty-sync-count": number };
}

/** The QMP connection of one migration. It waits by polling QEMU; a QMP event only triggers the next poll early. */
export class MigrationMonitor implements Disposable {
  timeoutMs = TIMEOUT_MS;
  onEvent: (event: QmpEvent) => void = () => {};
  readonly #clock: Clock;
  readonly #key: GuestKey;
  #line: QmpConnection | undefined;
  #woken = new AbortController();

  private constructor(clock: Clock, key: GuestKey) {
    this.#key = key;
    this.#clock = clock;
  }

  static async connect(clock: Clock, key: GuestKey, open: OpenLine): Promise<MigrationMonitor> {
    const monitor = new MigrationMonitor(clock, key);
    monitor.#line = await open(key, (event) => {
      monitor.onEvent(event);
      monitor.#woken.abort();
    });
    return monitor;
  }

  /** The host folder with the migration's sockets. */
  get folder(): string {
    return this.#line?.folder ?? runtimeFolder(this.#key);
  }

  /** The path by which QEMU reaches a socket in `folder`. */
  pathOf(socket: string): string {
    return this.#line?.folder === undefined ? socket : `${this.#line.folder}/${socket}`;
  }

  readonly run = async <T = unknown>(command: string, args?: Readonly<Record<string, unknown>>): Promise<T> =>
    (await this.#line?.qmp.command(command, args, this.timeoutMs)) as T;

  async runState(): Promise<string> {
    return (await this.run<{ status: string }>("query-status")).status;
  }

  async enable(...capabilities: readonly string[]): Promise<void> {
    await this.run("migrate-set-capabilities", {
      capabilities: capabilities.map((capability) => ({ capability, state: true })),
    });
  }

  /** Announces the guest's MAC addresses, so that switches learn its location. */
  async announce(): Promise<void> {
    await this.run("announce-self", { initial: 50, max: 550, rounds: 5, step: 100 });
  }

  async until(holds: () => Promise<boolean>, signal: AbortSignal): Promise<void> {
    for (const began = this.#clock.elapsedMs(); ;) {
      signal.throwIfAborted();
      const woken = new AbortController();
      this.#woken = woken;
      if (await holds()) return;
      const pauseMs = pollPauseMs(this.#clock.elapsedMs() - began);
      if (!woken.signal.aborted) await this.#clock.sleep(pauseMs, woken.signal).catch(() => {});
    }
  }

  [Symbol.dispose](): void {
    this.#line?.qmp[Symbol.dispose]();
  }
}
