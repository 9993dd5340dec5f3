/**
 * What people do to a cluster: the commands by which they run it, and what they do to its objects, settings and store.
 */

import { duration, lasting, type Motif } from "./motif.ts";
import { agentRestarts } from "./random-faults.ts";

/** By somebody who believes that the others are off. */
export const overridden: Motif = ({ random, nodes, node, at }) => {
  const name = node();
  const isCut = random.chance(0.6);
  return [
    { at, op: { op: "quorum.override", expected_votes: random.chance(0.6) ? 1 : random.int(1, nodes.length) } },
    ...(isCut ? [{ at: at + random.between(0, 20), op: { op: "node.network", node: name, up: false } }] : []),
    { at: at + random.between(5, 120), op: { op: "quorum.override" } },
  ];
};

const want: Motif = ({ random, services, at }) => [
  {
    at,
    op: {
      op: "service.want",
      service: random.pick(services),
      state: random.pick(["started", "started", "stopped", "disabled"]),
    },
  },
];
const move: Motif = ({ random, node, services, at }) => [
  {
    at,
    op: {
      op: "service.move",
      service: random.pick(services),
      target: node(),
      mode: random.pick(["live", "restart"]),
    },
  },
];
const stop: Motif = ({ random, services, at }) => [
  { at, op: { op: "service.stop", service: random.pick(services), timeout: random.int(0, 30) } },
];
const lock: Motif = ({ random, services, at }) => {
  const service = random.pick(services);
  return [
    { at, op: { op: "service.lock", service, lock: random.pick(["backup", "create", "migrate"]) } },
    { at: at + duration(random, 60), op: { op: "service.unlock", service } },
  ];
};
const maintenance = lasting(
  (node) => ({ op: "maintenance", node, enable: true }),
  (node) => ({ op: "maintenance", node, enable: false }),
  120,
);
/** Host by host, as for an update: its guests leave, and may come back. */
const maintainsAll: Motif = ({ random, nodes, at }) => {
  const each = random.between(8, 25);
  return nodes.flatMap((node, i) => [
    { at: at + i * each, op: { op: "maintenance", node, enable: true } },
    { at: at + (i + 0.8) * each, op: { op: "maintenance", node, enable: false } },
  ]);
};
const disarm: Motif = ({ random, at }) => [
  { at, op: { op: "disarm", mode: random.pick(["freeze", "ignore"]) } },
  { at: at + duration(random, 120), op: { op: "arm" } },
];
export const goesDown: Motif = ({ random, node, at }) => [
  { at, op: { op: random.pick(["node.reboot", "node.shutdown", "agent.restart"]), node: node() } },
];

const deletesAndApplies: Motif = ({ random, services, node, at }) => {
  const kind = random.pick([
    "Cluster",
    "Cluster",
    "Cluster",
    "ClusterNode",
    "Guest",
    "HAResource",
    "HAGroup",
    "HARule",
    undefined,
  ]);
  const named = { ClusterNode: node(), Guest: random.pick(services), HAResource: random.pick(services) };
  const name = random.chance(0.7) ? named[kind as keyof typeof named] : undefined;
  const which = { ...(kind === undefined ? {} : { kind }), ...(name === undefined ? {} : { name }) };
  const seconds = random.pick([0.1, 1, 5, 30]);
  const reapplied = { at, op: { op: "objects.reapply", ...which, seconds } };
  if (kind !== "Cluster" && kind !== undefined) return [reapplied];
  // Nothing is begun for a Cluster that was made anew before somebody has read what it would take over.
  return [reapplied, { at: at + seconds + random.between(5, 20), op: { op: "cluster.adopt" } }];
};
/** Something happens between the backup and its return: most often a guest is elsewhere by then. */
const restores: Motif = ({ random, nodes, services, at }) => [
  { at, op: { op: "store.backup" } },
  ...random.some(services, 0.6).map((service, i) => ({
    at: at + 1 + i,
    op: { op: "service.move", service, target: random.pick(nodes), mode: "restart" },
  })),
  { at: at + random.between(15, 60), op: { op: "store.restore" } },
];
/** All in one edit, which may be refused; and now and then a host is lost before every part has taken it in. */
const editsTimings: Motif = ({ random, node, at }) => {
  const edit = {
    ...(random.chance(0.7) ? { watchdog_seconds: random.pick([3, 5, 10, 30, 60]) } : {}),
    ...(random.chance(0.7) ? { token_milliseconds: random.pick([500, 1000, 3000, 10_000]) } : {}),
  };
  const lost = { at: at + random.between(0.5, 30), op: { op: "node.network", node: node(), up: false } };
  return [{ at, op: { op: "timings.set", ...edit } }, ...(random.chance(0.4) ? [lost] : [])];
};
const editsVotes: Motif = ({ random, node, at }) => [
  { at, op: { op: "votes.set", node: node(), votes: random.int(0, 3) } },
];
const bindsByHand: Motif = ({ random, node, services, at }) => [
  { at, op: { op: "guest.bind", service: random.pick(services), node: node() } },
];
const stripsFinalizer: Motif = ({ node, at }) => [{ at, op: { op: "finalizer.strip", node: node() } }];
/** While nobody speaks for the host, which runs on. */
const remakesNode: Motif = ({ random, node, at }) => {
  const name = node();
  return [
    { at, op: { op: "agent.kill", node: name } },
    { at: at + 1, op: { op: "node.remake", node: name, id: random.int(20, 99), seconds: 1 } },
    { at: at + random.between(30, 80), op: { op: "agent.ensure", node: name } },
  ];
};
const installs: Motif = ({ random, at }) => [
  {
    at,
    op: { op: random.pick(["release.reinstall", "release.reinstall", "release.second"]), seconds: random.int(1, 20) },
  },
];
export const deletesNamespace: Motif = ({ random, at }) => [
  { at, op: { op: "namespace.delete", ...(random.chance(0.5) ? { first: "Lease" } : {}) } },
];
/**
 * The watchdog can't be armed where guests run on through a disarm; somebody moves one away, which fails, and the host
 * is cut.
 */
export const unguarded: Motif = ({ random, node, nodes, services, at }) => {
  const name = node();
  const target = random.pick(nodes.filter((other) => other !== name));
  return [
    { at, op: { op: "disarm", mode: "ignore" } },
    { at: at + 15, op: { op: "watchdog.gone", node: name } },
    { at: at + 16, op: { op: "arm" } },
    { at: at + 25, op: { op: "network.pair", nodes: [name, target], up: false } },
    ...services.map((service) => ({ at: at + 26, op: { op: "service.move", service, target, mode: "restart" } })),
    { at: at + 40, op: { op: "node.network", node: name, up: false } },
  ];
};

/** While they run the cluster. */
export const COMMANDS = [want, want, move, move, stop, lock, maintenance, disarm, agentRestarts];
/** To its objects, and to the store in which they are. */
export const OBJECT_CHANGES = [
  deletesAndApplies,
  deletesAndApplies,
  restores,
  bindsByHand,
  stripsFinalizer,
  remakesNode,
  installs,
  move,
  maintainsAll,
];
export const SETTING_CHANGES = [editsTimings, editsTimings, editsVotes, maintainsAll];
