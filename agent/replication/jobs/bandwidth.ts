import { bytesOf } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { NodeCaches } from "../../caches.ts";
import { type Limit, RateLimit } from "../../peer/index.ts";
import { linkOf } from "./addresses.ts";

type CacheView = Pick<NodeCaches, "cluster" | "nodes">;

/** Rate limits shared by all streams of this host; undefined is unlimited. Changes apply only to new streams. */
export class Bandwidth {
  readonly #known: CacheView;
  readonly #clock: Clock;
  readonly #limits = new Map<string, { readonly bandwidth: string; readonly rate: RateLimit }>();

  constructor(known: CacheView, clock: Clock) {
    this.#known = known;
    this.#clock = clock;
  }

  /** The rate limit for sending to `address`: both `hostBandwidth` and the limit of the address's corosync link. */
  sendingTo(address: string): Limit | undefined {
    const host = this.#limit("host", this.#known.cluster()?.spec.replication.hostBandwidth);
    const link = this.#ofLink("out", address);
    if (host === undefined || link === undefined) return host ?? link;
    return { take: (bytes, signal) => host.take(bytes, signal).then(() => link.take(bytes, signal)) };
  }

  /** The link limit for streams received at a local address. Independent senders could together saturate the link. */
  receivingAt(address: string): Limit | undefined {
    return this.#ofLink("in", address);
  }

  #ofLink(direction: "in" | "out", address: string): Limit | undefined {
    const link = linkOf(address, this.#known.nodes(), this.#known.cluster());
    return this.#limit(`${direction} ${link?.number}`, link?.transferBandwidth);
  }

  #limit(name: string, bandwidth: string | undefined): Limit | undefined {
    if (bandwidth === undefined) return undefined;
    if (this.#limits.get(name)?.bandwidth !== bandwidth)
      this.#limits.set(name, { bandwidth, rate: new RateLimit(bytesOf(bandwidth), this.#clock) });
    return this.#limits.get(name)?.rate;
  }
}
