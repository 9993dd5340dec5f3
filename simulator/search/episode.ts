/** Applies a motif to one guest and host of a random scenario. */
import type { Random } from "../random.ts";
import { HOST_ROLES, STANDBY_ROLES } from "../roles.ts";
import type { Op } from "../scenario.ts";
import type { Motif, Step } from "./motif.ts";
import type { Plan } from "./plan.ts";

/** Matches the scenario operations that are applied at whichever site is their guest's primary. */
const FOLLOWS_GUEST = /^(service|guest|job|policy|snapshot|backup|drill|volume|operation|mirror)\./;

interface Episode {
  readonly random: Random;
  readonly setup: Omit<Plan, "history">;
  readonly episode: number;
  readonly atStandby: boolean;
  /** The guest. Defaults to a random one. */
  readonly guest?: string;
}

/** Generates one fault sequence for a random guest and host, biased toward the first guest and the host it is on. */
export function episodeOf(motif: Motif, { random, setup, episode, atStandby, guest }: Episode): Step[] {
  const guests = Object.keys(setup.services);
  const service = guest ?? random.pick(random.chance(0.6) ? guests.slice(0, 1) : guests);
  const size = setup.nodes.filter((node) => node.startsWith("b") === atStandby).length;
  const nodes = (atStandby ? STANDBY_ROLES : HOST_ROLES).slice(0, size);
  const node = random.pick(random.chance(0.4) ? nodes.slice(0, 1) : nodes);
  const addressed = (op: Op): Op => {
    const needsSite = setup.hasSites && op.node === undefined && !FOLLOWS_GUEST.test(op.op);
    const nested = ["ops", "soon", "ends"].flatMap((key) => (op[key] ? [[key, (op[key] as Op[]).map(addressed)]] : []));
    const site = op.site ?? (atStandby ? "$standby" : "$primary");
    return { ...op, service, ...(needsSite && { site }), ...Object.fromEntries(nested) };
  };
  return motif({ random, service, nodes, node }).map(([at, ...ops]) => [
    at,
    ...ops.map((op) => ({ ...addressed(op), episode })),
  ]);
}
