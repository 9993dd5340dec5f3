/** Reduces a failing scenario to a smaller one that violates the same invariant. */
import { isOrdinary, type Plan, type Timed } from "./plan.ts";

/** Minimizes a scenario. @param fails whether a candidate still has the violation; called at most `budget` times */
export async function shrink(world: Plan, fails: (world: Plan) => Promise<boolean>, budget: number): Promise<Plan> {
  let best = world;
  let left = budget;
  const accept = async (candidate: Plan): Promise<boolean> => {
    if (left <= 0) return false;
    left -= 1;
    if (!(await fails(candidate))) return false;
    best = candidate;
    return true;
  };
  for (;;) {
    const before = best;
    if (isOrdinary(best)) while (await anyOf(fewerEpisodes(best), accept));
    else await shrinkHistory(best, accept);
    for (const simpler of SIMPLER) while (await anyOf(simpler(best), accept));
    if (best === before || left <= 0) return best;
  }
}

type Accept = (world: Plan) => Promise<boolean>;

async function anyOf(worlds: Iterable<Plan>, accept: Accept): Promise<boolean> {
  for (const world of worlds) if (await accept(world)) return true;
  return false;
}

/** Removes ever smaller chunks of a scenario's operations, keeping each removal after which it still fails. */
async function shrinkHistory(world: Plan, accept: Accept): Promise<void> {
  let history = world.history;
  for (let size = Math.ceil(history.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let start = 0; start < history.length;) {
      const shorter: readonly Timed[] = [...history.slice(0, start), ...history.slice(start + size)];
      if (await accept({ ...world, history: shorter })) history = shorter;
      else start += size;
    }
  }
}

/** An ordinary world loses only whole episodes. Without a repair or a wait, its faults would overlap. */
function* fewerEpisodes(world: Plan): Generator<Plan> {
  for (const episode of new Set(world.history.map(({ op }) => op.episode)))
    yield { ...world, history: world.history.filter(({ op }) => op.episode !== episode) };
}

/** Generators of simpler variants of a failing scenario. The first that still fails is kept, and simplified again. */
const SIMPLER: readonly ((world: Plan) => Generator<Plan>)[] = [
  function* fewerServices(world) {
    // Try the scenario without each guest in turn. With two sites, try only without the last guest: a gap in the vmids
    // would make the standby site number the guests differently, which the simulator does not support.
    for (const id of Object.keys(world.services).slice(world.hasSites ? -1 : 0)) {
      if (world.history.some(({ op }) => op.service === id)) continue;
      const { [id]: _gone, ...services } = world.services;
      const rules = world.rules
        .map((rule) => ({ ...rule, services: rule.services.filter((other) => other !== id) }))
        .filter((rule) => rule.services.length > 0);
      yield { ...world, services, rules };
    }
  },
  function* fewerNodes(world) {
    const last = world.nodes.at(-1);
    if (last === undefined || JSON.stringify([world.history, world.services]).includes(`"${last}"`)) return;
    yield { ...world, nodes: world.nodes.slice(0, -1) };
  },
  function* plainer(world) {
    if (world.neverJoined.length > 0) yield { ...world, neverJoined: world.neverJoined.slice(1) };
    if (world.rules.length > 0) yield { ...world, rules: [] };
    if (Object.keys(world.racks).length > 0) yield { ...world, racks: {} };
    if (Object.keys(world.groups).length > 0) {
      const services = Object.fromEntries(
        Object.entries(world.services).map(([id, { group: _group, ...service }]) => [id, service]),
      );
      yield { ...world, groups: {}, services };
    }
    if (Object.keys(world.policy).length > 0) yield { ...world, policy: {} };
    for (const key of Object.keys(world.cluster)) {
      const { [key]: value, ...cluster } = world.cluster;
      if (value && key !== "ordinary") yield { ...world, cluster };
    }
    for (const [id, service] of Object.entries(world.services)) {
      const plain = { node: service.node, want: "started" };
      if (!world.hasSites && Object.keys(service).length > 2)
        yield { ...world, services: { ...world.services, [id]: plain } };
      const { failure_model: model, ...works } = service;
      if (model !== undefined) yield { ...world, services: { ...world.services, [id]: works } };
    }
  },
  function* rounderTimes(world) {
    for (const [i, { at, op }] of world.history.entries()) {
      for (const unit of [10, 1]) {
        const rounded = Math.round(at / unit) * unit;
        const before = world.history[i - 1]?.at ?? 0;
        if (rounded === at || rounded < before || rounded > (world.history[i + 1]?.at ?? Number.POSITIVE_INFINITY))
          continue;
        yield { ...world, history: world.history.with(i, { at: rounded, op }) };
      }
    }
  },
];
