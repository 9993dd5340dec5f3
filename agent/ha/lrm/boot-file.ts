import type { Host } from "../../host/index.ts";
import { list, number, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { BootOrder } from "./step/index.ts";

const NOBODY_LEFT: BootOrder = { turns: [], since: 0, delayUntil: 0 };
const ORDER = new StateFile<BootOrder>(record({ turns: list(list(text)), since: number, delayUntil: number }), {
  use: NOBODY_LEFT,
});

/**
 * Keeps which guests are still to be started in this boot. A restarted agent finds it there, and a reset of the host
 * deletes it.
 */
export class BootFile {
  readonly #host: Host;
  #kept: BootOrder["turns"] | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Undefined if no agent has fixed the order in this boot. An unreadable file neither starts nor delays a guest. */
  async read(): Promise<BootOrder | undefined> {
    return ORDER.read(this.#host, PATHS.bootOrder).catch(() => NOBODY_LEFT);
  }

  /** Writes only when a guest has had its turn. @throws what the host's file system says */
  async keep(order: BootOrder | undefined): Promise<void> {
    if (order === undefined || order.turns === this.#kept) return;
    await ORDER.write(this.#host, PATHS.bootOrder, order);
    this.#kept = order.turns;
  }
}
