import type { Clock } from "../../../../lib/clock.ts";
import type { GuestKey } from "../../driver.ts";
import { guestId } from "../../names.ts";
import { answerWithin } from "../answer-within.ts";
import type { AgentLine } from "../freezes.ts";
import type { MigrationMonitor } from "../migration/monitor.ts";
import type { DiskNode } from "../migration/running.ts";
import { syncHereOf } from "./graph.ts";

const EVERY_MS = 86_400_000;
const ANSWER_WITHIN_MS = 3_000;
/** The guest has no synchronous copy meanwhile. */
const TRIM_WITHIN_MS = 30_000;
/** Ext4 skips what it believes to be trimmed, unless the minimum is lower than the last time. */
const MINIMUM_BYTES = [4 * 1024 * 1024, 0];
const BITMAP = { name: "sync-changed", granularity: 1024 * 1024 };

interface BlockNode {
  readonly "node-name": string;
  readonly "dirty-bitmaps"?: readonly { readonly name?: string; readonly count: number }[];
}

/** A quorum node drops discards. A guest that has sent some is asked to trim again between two sessions. */
export class Trims {
  readonly #clock: Clock;
  /** Both by guest. */
  readonly #wanted = new Set<string>();
  readonly #lastAt = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** What changes above a quorum but not below it was discarded. Call it in the pause that inserts them. */
  async watch(qmp: MigrationMonitor, disks: readonly DiskNode[]): Promise<void> {
    for (const node of disks.flatMap(({ node }) => [syncHereOf(node), node]))
      await qmp.run("block-dirty-bitmap-add", { node, ...BITMAP });
  }

  /** Call it before the quorums are removed. It can be repeated. */
  async unwatch(qmp: MigrationMonitor, key: GuestKey, disks: readonly DiskNode[]): Promise<void> {
    const nodes = await qmp.run<BlockNode[]>("query-named-block-nodes", { flat: true });
    const changed = (node: string) =>
      nodes.find((each) => each["node-name"] === node)?.["dirty-bitmaps"]?.find(({ name }) => name === BITMAP.name);
    for (const { node } of disks) {
      const above = changed(node);
      if (above === undefined) continue;
      if (above.count !== changed(syncHereOf(node))?.count) this.#wanted.add(guestId(key));
      await qmp.run("block-dirty-bitmap-remove", { node, name: BITMAP.name });
    }
  }

  isDue(key: GuestKey): boolean {
    const id = guestId(key);
    return this.#wanted.has(id) && this.#clock.elapsedMs() - (this.#lastAt.get(id) ?? -Infinity) >= EVERY_MS;
  }

  async trim(key: GuestKey, agent: AgentLine): Promise<void> {
    const passes = async () => {
      for (const minimum of MINIMUM_BYTES) await agent.command("guest-fstrim", { minimum });
    };
    this.#lastAt.set(guestId(key), this.#clock.elapsedMs());
    await answerWithin(this.#clock, ANSWER_WITHIN_MS, "the guest agent", agent.command("guest-ping"));
    await answerWithin(this.#clock, TRIM_WITHIN_MS, "the guest agent", passes());
    this.#wanted.delete(guestId(key));
  }
}
