import { CLUSTERS, HA_RESOURCES } from "../crds/index.ts";
import type { Stage } from "./stage.ts";

/** An agent has confirmed its guest, and the controllers have recorded that, within this time. */
const CONFIRMED_MS = 30_000;

/** Tracks the guests that the controllers must know to be under an armed watchdog. It never reads `status.guarded`. */
export class Guards {
  readonly #world: Stage;
  /** By guest. A change of its `terms` needs a new confirmation. */
  readonly #guests = new Map<string, { readonly terms: string; since: number; isConfirmed: boolean }>();

  constructor(world: Stage) {
    this.#world = world;
  }

  has(guest: string): boolean {
    return this.#guests.get(guest)?.isConfirmed === true;
  }

  clear(): void {
    this.#guests.clear();
  }

  /** @param canConfirm whether the answers of this host's agent reach working controllers */
  check(canConfirm: (node: string) => boolean): void {
    const { api, guests, nodes, time } = this.#world;
    const [cluster] = api.all(CLUSTERS);
    if (cluster === undefined || cluster.spec.ha.disarm !== undefined) return void this.clear();
    for (const { metadata, status } of api.all(HA_RESOURCES)) {
      const { name, uid, generation } = metadata;
      const node = status?.nodeName ?? "";
      const terms = [cluster.metadata.uid, uid, generation, node, this.#world.isPrimary(name)].join();
      const isWatched = guests.runsOn(name, node) && nodes.get(node)?.device.isActive === true;
      const known = this.#guests.get(name);
      if (known?.terms !== terms || (canConfirm(node) && !isWatched))
        this.#guests.set(name, { terms, since: time.now, isConfirmed: false });
      else if (canConfirm(node)) known.isConfirmed ||= time.now - known.since >= CONFIRMED_MS;
      else known.since = time.now;
    }
  }
}
