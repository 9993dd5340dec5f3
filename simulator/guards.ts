import { CLUSTERS, HA_RESOURCES } from "../crds/index.ts";
import type { Stage } from "./stage.ts";

/** The time allowed for an agent to confirm that an armed watchdog covers a guest, and for the CRM to record that. */
const CONFIRMED_MS = 30_000;

/**
 * Tracks the guests whose agent has had time to confirm to the CRM that an armed watchdog covers them. It does not rely
 * on `HAResource.status.guarded`, which a bug could leave unset.
 */
export class Guards {
  readonly #world: Stage;
  /** By guest: whether its watchdog protection is confirmed. A change of its spec or node (`terms`) resets that. */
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

  /**
   * Updates the result of `has` for each HA guest. It becomes true once the guest has run under an armed watchdog for
   * `CONFIRMED_MS`, while its agent was able to report that to the CRM.
   * @param canConfirm whether a node's agent can currently report to working controllers, and its watchdog has not failed
   */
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
