/** Host names that users give instead of addresses, and what they resolve to. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { ClusterNode } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";

export type Resolve = (name: string) => Promise<string | undefined>;

/** How long a DNS answer is cached. A changed answer only raises a warning; corosync keeps the host's address. */
const TTL_MS = 60_000;

export class HostNames {
  readonly #resolve: Resolve;
  readonly #clock: Clock;
  readonly #known = new Map<string, { address: string | undefined; untilMs: number }>();

  constructor(resolve: Resolve, clock: Clock) {
    this.#resolve = resolve;
    this.#clock = clock;
  }

  /** Maps each host name to its address, omitting names that do not resolve. */
  async resolve(names: ReadonlySet<string>): Promise<Map<string, string>> {
    const now = this.#clock.elapsedMs();
    const found = new Map<string, string>();
    for (const name of names) {
      let known = this.#known.get(name);
      if (known === undefined || known.untilMs <= now) {
        known = { address: await this.#resolve(name), untilMs: now + TTL_MS };
        this.#known.set(name, known);
      }
      if (known.address !== undefined) found.set(name, known.address);
    }
    return found;
  }
}

export function hostNamesOf(nodes: readonly ClusterNode[]): Set<string> {
  const given = nodes.flatMap(({ spec }) => spec.links?.map(({ address }) => address) ?? []);
  return new Set(given.filter((address) => isIP(address) === 0));
}

/** Resolves a host name with the system's resolver; undefined on any failure. */
export async function resolveHere(name: string): Promise<string | undefined> {
  try {
    return (await lookup(name)).address;
  } catch {
    return undefined;
  }
}
