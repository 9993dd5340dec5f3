import type { Host } from "../host/index.ts";
import type { BootOrder } from "./step/index.ts";

const FILE = "/run/quorate/boot-order.json";
const NOBODY_LEFT: BootOrder = { turns: [], since: 0, delayUntil: 0 };

/** Keeps which guests are still to be started in this boot. A restarted agent finds it there, and a reset of the host deletes it. */
export class BootFile {
  readonly #host: Host;
  #kept: BootOrder["turns"] | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** @returns undefined if no agent has fixed the order in this boot. A file that makes no sense starts no guest, and holds none back. */
  async read(): Promise<BootOrder | undefined> {
    try {
      const text = await this.#host.readFile(FILE);
      if (text === undefined) return undefined;
      const order = JSON.parse(text.toString()) as BootOrder;
      return order.turns.every(Array.isArray) && Number.isFinite(order.since + order.delayUntil) ? order : NOBODY_LEFT;
    } catch {
      return NOBODY_LEFT;
    }
  }

  /** Writes only when a guest has had its turn. @throws what the host's file system says */
  async keep(order: BootOrder | undefined): Promise<void> {
    if (order === undefined || order.turns === this.#kept) return;
    await this.#host.writeFileAtomic(FILE, JSON.stringify(order), { mode: 0o600, untilReset: true });
    this.#kept = order.turns;
  }
}
