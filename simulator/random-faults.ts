/**
 * Faults as they happen to clusters: of the API server and the way to it, of agents and controllers, of hosts and their
 * network.
 */
import { duration, lasting, type Motif, type Timed } from "./motif.ts";

const apiForSome: Motif = ({ random, nodes, at }) => {
  const whom = random.pick([
    { nodes, controllers: true },
    { nodes: random.some(nodes, 0.5), controllers: random.chance(0.3) },
    { nodes: [], controllers: true },
  ]);
  return [
    { at, op: { op: "api.reach", ...whom, up: false } },
    ...(random.chance(0.8) ? [{ at: at + duration(random, 90), op: { op: "api.reach", ...whom, up: true } }] : []),
  ];
};

/** After an outage the API server comes and goes, for longer than any proof takes; each return may be the last. */
export const apiFlaps: Motif = ({ random, nodes, at }) => {
  const whom = random.chance(0.6) ? { nodes, controllers: true } : { nodes: random.some(nodes, 0.5) };
  const history: Timed[] = [];
  let time = at;
  for (let i = random.int(4, 24); i > 0; i -= 1) {
    history.push({ at: time, op: { op: "api.reach", ...whom, up: i % 2 === 1 } });
    time += random.between(0.5, 12);
  }
  return history;
};

const agentGone = lasting(
  (node) => ({ op: "agent.kill", node }),
  (node) => ({ op: "agent.ensure", node }),
  120,
);
const agentFrozen = lasting(
  (node) => ({ op: "agent.freeze", node }),
  (node) => ({ op: "agent.thaw", node }),
  120,
);
export const agentRestarts: Motif = ({ node, at }) => [{ at, op: { op: "agent.restart", node: node() } }];
const leaderDies: Motif = ({ random, at }) => {
  const effects = ["takeLease", "setService", "setNode", "setNodeOwner", "releaseLease", "removeLock"];
  const when = random.chance(0.2) ? { seconds: random.int(1, 20) } : { after: random.pick(effects) };
  return [{ at, op: { op: "leader.crash", ...when, standby: random.chance(0.6) } }];
};
const clockSteps: Motif = ({ random, node, at }) => [
  { at, op: { op: "clock.step", node: node(), seconds: random.int(-100_000, 100_000) } },
];

export const cut = lasting(
  (node) => ({ op: "node.network", node, up: false }),
  (node) => ({ op: "node.network", node, up: true }),
  90,
);
const ringCut = lasting(
  (node) => ({ op: "node.ring", node, up: false }),
  (node) => ({ op: "node.ring", node, up: true }),
  90,
);
/** A link, or a host's whole network, that comes and goes. */
const flaps: Motif = ({ random, node, at }) => {
  const name = node();
  const op = random.pick(["node.network", "node.ring"]);
  const history: Timed[] = [];
  let time = at;
  for (let i = random.int(4, 12); i > 0; i -= 1) {
    history.push({ at: time, op: { op, node: name, up: i % 2 === 1 } });
    time += random.between(0.5, 20);
  }
  return history;
};
/** Two that hear each other on no link, while the others hear both. */
const deafPair: Motif = ({ random, nodes, at }) => {
  const one = random.pick(nodes);
  const other = random.pick(nodes.filter((node) => node !== one));
  const pair = { op: "network.pair", nodes: [one, other] };
  return [
    { at, op: { ...pair, up: false } },
    ...(random.chance(0.75) ? [{ at: at + duration(random, 90), op: { ...pair, up: true } }] : []),
  ];
};
/** A host that is heard and hears nobody, or the other way round, or only for one other. */
const oneWay: Motif = ({ random, nodes, at }) => {
  const name = random.pick(nodes);
  const others = random.chance(0.5) ? nodes : [random.pick(nodes)];
  const isDeaf = random.chance(0.5);
  const ways = others
    .filter((other) => other !== name)
    .map((other) => ({ op: "network.way", ...(isDeaf ? { from: other, to: name } : { from: name, to: other }) }));
  const back = at + duration(random, 90);
  return [
    ...ways.map((way) => ({ at, op: { ...way, up: false } })),
    ...(random.chance(0.75) ? ways.map((way) => ({ at: back, op: { ...way, up: true } })) : []),
  ];
};
/** A link that loses what it carries again and again, for moments. */
const lossy: Motif = ({ random, nodes, at }) => {
  const from = random.pick(nodes);
  const to = random.pick(nodes.filter((node) => node !== from));
  const history: Timed[] = [];
  let time = at;
  for (let i = random.int(10, 60); i > 0; i -= 1) {
    history.push({ at: time, op: { op: "network.way", from, to, up: i % 2 === 1 } });
    time += random.between(0.1, 2);
  }
  return history;
};
const partition: Motif = ({ random, nodes, at }) => {
  const half = Math.ceil(nodes.length / 2);
  const equal = random.chance(0.5);
  const cells = Object.fromEntries(
    nodes.map((node, i) => [node, equal ? (i < half ? "a" : "b") : random.pick(["a", "b", "b"])]),
  );
  const whole = Object.fromEntries(nodes.map((node) => [node, "all"]));
  const side = nodes.filter((node) => cells[node] === "b");
  const without = random.chance(0.3) ? { without_api: random.some(side, 0.8) } : {};
  return [
    { at, op: { op: "network.partition", cells, ...without } },
    ...(random.chance(0.75) ? [{ at: at + duration(random, 90), op: { op: "network.partition", cells: whole } }] : []),
  ];
};
const hostFrozen = lasting(
  (node) => ({ op: "node.freeze", node }),
  (node) => ({ op: "node.thaw", node }),
);
const keeperDead: Motif = ({ random, node, at }) => {
  const restart = random.chance(0.7);
  return [{ at, op: { op: "keeper.kill", node: node(), restart, ...(restart ? { seconds: random.int(1, 12) } : {}) } }];
};
const keeperFrozen = lasting(
  (node) => ({ op: "keeper.freeze", node }),
  (node) => ({ op: "keeper.thaw", node }),
);
export const powerFails: Motif = ({ random, nodes, at }) =>
  random
    .some(nodes, random.pick([0.2, 0.5]))
    .flatMap((node) => [
      { at, op: { op: "node.power", node, on: false } },
      ...(random.chance(0.7) ? [{ at: at + duration(random, 120), op: { op: "node.power", node, on: true } }] : []),
    ]);
/** Where it does not fire only a fence device may prove that the node is off; sometimes nobody knew. */
const watchdogBroken: Motif = ({ random, node, at }) => {
  const name = node();
  const known = random.chance(0.9);
  return [
    ...(known ? [{ at, op: { op: "fence.device", node: name, works: random.chance(0.8), only: true } }] : []),
    { at: at + 0.1, op: { op: "watchdog.break", node: name } },
  ];
};
const fenceDevice: Motif = ({ random, node, at }) => [
  { at, op: { op: "fence.device", node: node(), works: random.chance(0.7), only: random.chance(0.3) } },
];
/** The API server is there and not well: slow, refusing, or its answers are lost. */
const apiAils: Motif = ({ random, nodes, at }) => {
  const whom = { nodes: random.some(nodes, random.pick([0.4, 1])), controllers: random.chance(0.5) };
  const ails = random.pick([
    { delay_ms: random.pick([200, 3_000, 12_000]) },
    { failing: random.pick([0.2, 0.7]) },
    { answers_lost: random.pick([0.2, 0.7]) },
    { watch_lag_ms: random.pick([1_000, 10_000, 40_000]) },
  ]);
  return [
    { at, op: { op: "api.ails", ...whom, ...ails } },
    ...(random.chance(0.8) ? [{ at: at + duration(random, 60), op: { op: "api.ails", ...whom } }] : []),
  ];
};
const watchesBreak: Motif = ({ random, at }) => [{ at, op: { op: "watches.break", forgets: random.chance(0.5) } }];

/** A host that had to be reset and was not comes back, with guests that run elsewhere by then. */
export const outlives: Motif = ({ random, node, at }) => {
  const name = node();
  const back = at + random.between(45, 70);
  return [
    { at, op: { op: "watchdog.break", node: name } },
    { at: at + 0.1, op: { op: "node.network", node: name, up: false } },
    { at: back, op: { op: "agent.restart", node: name } },
    { at: back + 1, op: { op: "node.network", node: name, up: true } },
  ];
};
/**
 * A host is reset and boots by itself. Its switch lets corosync through later than the rest, and a busy API server
 * tells it late of what has changed.
 */
export const bootsAgain: Motif = ({ random, node, at }) => {
  const name = node();
  const boots = at + random.between(10, 30);
  const joins = boots + random.between(1, 40);
  const busy = { op: "api.ails", nodes: [name], controllers: false };
  return [
    { at, op: { op: "node.power", node: name, on: false } },
    { at: boots, op: { op: "node.power", node: name, on: true } },
    { at: boots + 0.1, op: { op: "node.ring", node: name, up: false } },
    { at: boots + 1, op: { ...busy, watch_lag_ms: random.pick([1_000, 10_000]) } },
    { at: joins + 0.1, op: { op: "node.ring", node: name, up: true } },
    { at: joins + 15, op: busy },
  ];
};

export const API_FAULTS = [apiForSome, apiForSome, apiAils, apiAils, watchesBreak, leaderDies, clockSteps];
export const AGENT_FAULTS = [agentGone, agentFrozen, agentRestarts, clockSteps];
export const HOST_FAULTS = [
  cut,
  cut,
  cut,
  ringCut,
  ringCut,
  flaps,
  deafPair,
  oneWay,
  lossy,
  partition,
  partition,
  hostFrozen,
  hostFrozen,
  keeperDead,
  keeperFrozen,
  powerFails,
  bootsAgain,
  watchdogBroken,
  fenceDevice,
];
