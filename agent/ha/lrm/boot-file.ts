import type { Host } from "../../host/index.ts";
import { list, number, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { BootOrder } from "./step/index.ts";

const NOBODY_LEFT: BootOrder = { turns: [], since: 0, delayUntil: 0 };
const ORDER = new StateFile<BootOrder>(record({ turns: list(list(text)), since: number, delayUntil: number }), {
  use: NOBODY_LEFT,
});

/**
 * Stores which guests are still to start in this boot. The file is in /run, so a restarted agent does not start a guest
 * that a person has shut down. The order is per host and boot, so it neither awaits a dead host nor slows failover.
 */
export class BootFile {
  readonly #host: Host;
  #kept: BootOrder["turns"] | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Reads which guests are still to start after the host's boot. If the file is unreadable, none are. */
  async read(): Promise<BootOrder | undefined> {
    return ORDER.read(this.#host, PATHS.bootOrder).catch(() => NOBODY_LEFT);
  }

  /** Writes the boot order if its list of waiting guests has changed. */
  async keep(order: BootOrder | undefined): Promise<void> {
    if (order === undefined || order.turns === this.#kept) return;
    await ORDER.write(this.#host, PATHS.bootOrder, order);
    this.#kept = order.turns;
  }
}
