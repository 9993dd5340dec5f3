/** Guests move, so an operation with a `service` may name hosts and sites by their role for that guest. */
import { GUESTS } from "../crds/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

/** The hosts of the guest's cluster: its own, then those with a copy, then the others. */
export const HOST_ROLES = ["$host", "$copy", "$spare", "$fourth", "$fifth", "$sixth", "$seventh"];
/** The hosts of the standby site. */
export const STANDBY_ROLES = ["$receiver", "$standbyCopy", "$standbySpare"];

export type Cast = Readonly<Record<string, string | undefined>>;

/** Assigns hosts to roles. In a small cluster, the last host fills the rest. @param first the first role's host */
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

  /** Operations with the same `episode` keep the roles of the first, so a fault and its end hit the same host. */
  resolve({ episode, ...op }: Op): Op {
    if (typeof op.service !== "string") return op;
    const cast = this.#episodes.get(episode) ?? this.#castOf(op.service);
    if (episode !== undefined) this.#episodes.set(episode, cast);
    return JSON.parse(JSON.stringify(op).replaceAll(/\$\w+/g, (role) => cast[role] ?? role)) as Op;
  }
}
