/** Resolves placeholders in scenario operations, such as `$host` for whichever host the guest is on at that time. */
import { GUESTS } from "../crds/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

/** Placeholders for hosts in scenario operations: the guest's host, then those with a copy of it, then the others. */
export const HOST_ROLES = ["$host", "$copy", "$spare", "$fourth", "$fifth", "$sixth", "$seventh"];
/** Placeholders for the standby site's hosts in scenario operations. `$receiver` receives the guest's mirror. */
export const STANDBY_ROLES = ["$receiver", "$standbyCopy", "$standbySpare"];

export type Cast = Readonly<Record<string, string | undefined>>;

/**
 * Maps a scenario's placeholders, such as `$host` and `$copy`, to hosts. Surplus placeholders all get the last host.
 * @param first the host for the first placeholder
 */
export function castOf(
  { api, disks, names, scenario }: Stage,
  guest: string,
  roles = HOST_ROLES,
  first = api.peek(GUESTS, { namespace: NAMESPACE, name: guest })?.status?.nodeName,
): Cast {
  const volumes = disks.writers.get(guest)?.volumes;
  const rank = (node: string) => (node === first ? 0 : volumes && disks.at(node).startable(volumes) ? 1 : 2);
  const hosts = names.filter((node) => scenario.nodes[node]?.joined).sort((a, b) => rank(a) - rank(b));
  return Object.fromEntries(roles.map((role, i) => [role, hosts[i] ?? hosts.at(-1)]));
}

export class Roles {
  readonly #castOf: (guest: string) => Cast;
  readonly #episodes = new Map<unknown, Cast>();

  constructor(cast: (guest: string) => Cast) {
    this.#castOf = cast;
  }

  /**
   * Replaces placeholders such as `$host` with names. Operations with the same `episode` ID get the same hosts, so that
   * a fault and its repair match even if the guest has moved.
   */
  resolve({ episode, ...op }: Op): Op {
    if (typeof op.service !== "string") return op;
    const cast = this.#episodes.get(episode) ?? this.#castOf(op.service);
    if (episode !== undefined) this.#episodes.set(episode, cast);
    return JSON.parse(JSON.stringify(op).replaceAll(/\$\w+/g, (role) => cast[role] ?? role)) as Op;
  }
}
