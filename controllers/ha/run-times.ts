/** Until when a guest may have run on a node. The age of its copies counts up to that time. */
import { nodeOfLease } from "../../crds/index.ts";
import type { Lease } from "../../kube/index.ts";
import { guestsIn } from "./running.ts";
import type { MembershipView, Milliseconds } from "./step/index.ts";

interface NodeTimes {
  /** For all its guests. */
  until: Milliseconds;
  /** Other agents have reported while it was no member and its own agent was silent. */
  isDown: boolean;
  /** Later times, from the renewals of a host that lives by its Lease. */
  readonly guests: Map<string, Milliseconds>;
}

export class RunTimes {
  readonly #nodes = new Map<string, NodeTimes>();

  record({ members, alive, spokeAt }: MembershipView, leases: readonly Lease[], now: Milliseconds): void {
    for (const node of members) this.#nodes.set(node, { until: now, isDown: false, guests: new Map() });
    for (const [node, times] of this.#nodes) {
      if (members.has(node)) continue;
      // Guests keep running while no agent reaches the API server.
      if (alive.size > 0) times.isDown = !alive.has(node);
      else if (!times.isDown) times.until = now;
      if (!alive.has(node)) continue;
      const lease = leases.find(({ metadata }) => nodeOfLease(metadata.name) === node);
      for (const guest of guestsIn(lease) ?? []) times.guests.set(guest, spokeAt.get(node) ?? now);
    }
  }

  /** @returns undefined if this replica never saw the node as a member */
  until(node: string, guest: string): Milliseconds | undefined {
    const times = this.#nodes.get(node);
    return times && Math.max(times.until, times.guests.get(guest) ?? times.until);
  }
}
