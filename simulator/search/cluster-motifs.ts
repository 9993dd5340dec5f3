/** Generators of random faults and administrator actions that need neither local disks nor a second site. */
import type { Op } from "../scenario.ts";
import {
  between,
  down,
  drawn,
  duration,
  type Fault,
  flapping,
  followed,
  lasting,
  later,
  type Motif,
  on,
  once,
  oneOf,
  outage,
  power,
  type Scene,
  type Step,
  shifted,
  together,
  want,
  whileStopped,
} from "./motif.ts";
import { FIRST_FAULT } from "./plan.ts";

const network = down("node.network");
const ring = down("node.ring");
const ofHost = (op: string) => once(op, ({ node }) => ({ node }));
const another = ({ random, nodes, node }: Scene) => random.pick(nodes.filter((other) => other !== node));

const WITHOUT_WATCHDOG: readonly (readonly Op[])[] = [
  [{ op: "disarm", mode: "freeze" }],
  [
    { op: "fence.device", node: "$host", works: false, only: true },
    { op: "watchdog.break", node: "$host" },
  ],
];

export const powerCycle = outage(power, 120);
export const isolation = outage(ring, 120);
export const shutdown = outage((node, isOver) => (isOver ? power(node, true) : { op: "node.shutdown", node }));
export const maintenance = outage((node, isOver) => ({ op: "maintenance", node, enable: !isOver }));
export const move = once("service.move", ({ random, node }) => ({
  target: node,
  mode: random.pick(["live", "restart"]),
}));
export const moveAway = oneOf(on("$copy", move), on("$spare", move));
export const restart = once("guest.request", ({ node, nodes }) => ({ action: "Restart", force: node === nodes[0] }));

/** Steps a host's clock by between a second and a day, with each order of magnitude equally likely. */
export const clockStep = once("clock.step", ({ random, node }) => ({
  node,
  seconds: random.pick([-1, 1]) * Math.round(10 ** random.between(0, 5)),
}));

function apiOutage({ random, nodes }: Scene): Fault {
  const some = random.some(nodes, random.pick([0, 0.5, 1]));
  const whom = { nodes: some, controllers: some.length === 0 || random.chance(0.6), alone: random.chance(0.5) };
  return (_, up) => ({ op: "api.reach", ...whom, up });
}

function apiTrouble({ random, nodes }: Scene): Fault {
  const whom = { nodes: random.some(nodes, random.pick([0.4, 1])), controllers: random.chance(0.5) };
  const trouble = random.pick([
    { delay_ms: random.pick([200, 3_000, 12_000]) },
    { failing: random.pick([0.2, 0.7]) },
    { answers_lost: random.pick([0.2, 0.7]) },
    { watch_lag_ms: random.pick([1_000, 10_000, 40_000]) },
  ]);
  return (_, isOver) => ({ op: "api.ails", ...whom, ...(!isOver && trouble) });
}

const CRM_WRITES = ["takeLease", "setService", "setNode", "setNodeOwner", "releaseLease", "removeLock"];

export const CONTROL_PLANE = [
  drawn((scene) => lasting(apiOutage(scene))),
  drawn((scene) => flapping(apiOutage(scene), 12, 12)),
  drawn((scene) => lasting(apiTrouble(scene), 60)),
  once("watches.break", ({ random }) => ({ forgets: random.chance(0.5) })),
  once("leader.crash", ({ random }) => ({
    ...(random.chance(0.2) ? { seconds: random.int(1, 20) } : { after: random.pick(CRM_WRITES) }),
    standby: random.chance(0.6),
  })),
];

export const AGENTS = [
  lasting(between("agent.kill", "agent.ensure"), 120),
  lasting(between("agent.freeze", "agent.thaw"), 120),
  ofHost("agent.restart"),
  clockStep,
];

function way(from: string, to: string): Fault {
  return (_, up) => ({ op: "network.way", from, to, up });
}

function pair(other: string): Fault {
  return (node, up) => ({ op: "network.pair", nodes: [node, other], up });
}

function partition({ random, nodes }: Scene): Fault {
  const side = random.chance(0.5) ? nodes.slice(nodes.length / 2) : random.some(nodes, 0.6);
  const withoutApi = random.some(side, random.pick([0, 0, 0.8]));
  return (_, isOver) => ({
    op: "network.partition",
    cells: Object.fromEntries(nodes.map((node) => [node, !isOver && side.includes(node) ? "b" : "a"])),
    without_api: isOver ? [] : withoutApi,
  });
}

export const NETWORK = [
  outage(network),
  isolation,
  oneOf(lasting(network), lasting(ring)),
  oneOf(flapping(network, 6, 20), flapping(ring, 6, 20)),
  drawn((scene) => lasting(partition(scene))),
  drawn((scene) => lasting(pair(another(scene)))),
  drawn((scene) => flapping(way(scene.node, another(scene)), 30, 2)),
  // One-way packet loss: toward some peers, a host can only send or only receive.
  drawn(({ random, nodes, node }) => {
    const sends = random.chance(0.5);
    const others = random.some(nodes, 0.7).filter((other) => other !== node);
    return together(...others.map((other) => lasting(sends ? way(other, node) : way(node, other))));
  }),
];

/** A fault sequence: a host is power-cycled, its corosync links come up late, and its agent's watches lag. */
const slowBoot: Motif = ({ random, node }) => {
  const boots = random.between(10, 30);
  const joins = boots + random.between(1, 40);
  const busy = { op: "api.ails", nodes: [node], controllers: false };
  return [
    [0, power(node, false)],
    [boots, power(node, true), ring(node, false)],
    [boots + 1, { ...busy, watch_lag_ms: random.pick([1_000, 10_000]) }],
    [joins, ring(node, true)],
    [joins + 15, busy],
  ];
};

export const HOSTS = [
  powerCycle,
  shutdown,
  slowBoot,
  ofHost("node.reboot"),
  lasting(power, 20),
  lasting(between("node.freeze", "node.thaw"), 60),
  drawn(({ random, nodes }) => together(...random.some(nodes, 0.6).map((node) => on(node, lasting(power))))),
];

const lost = oneOf(outage(network), outage(between("node.freeze", "node.thaw")));

export const FENCING: readonly Motif[] = [
  lost,
  once("keeper.kill", ({ random, node }) => ({ node, restart: random.chance(0.7), seconds: random.int(1, 12) })),
  lasting(between("keeper.freeze", "keeper.thaw"), 60),
  once("fence.device", ({ random, node }) => ({ node, works: random.chance(0.7), only: random.chance(0.3) })),
  ({ random, node }) => [
    [0, ...random.some([{ op: "fence.device", node, works: random.chance(0.8), only: true }], 0.9)],
    [0.1, { op: "watchdog.break", node }],
  ],
  // Scenario: a host loses its network long enough to be fenced, but its watchdog fails to reset it. It reconnects.
  ({ random, node }) => [
    [0, { op: "watchdog.break", node }, network(node, false)],
    [random.between(45, 70), { op: "agent.restart", node }, network(node, true)],
  ],
  // Scenario: an HA guest is stuck on a host without a watchdog, which then loses its network. The watchdog device
  // vanishes while HA is disarmed, and the attempt to move the guest away fails.
  () => [
    [0, { op: "disarm", mode: "ignore" }],
    [15, { op: "watchdog.gone", node: "$host" }, { op: "arm" }],
    [25, pair("$copy")("$host", false), { op: "service.move", target: "$copy", mode: "restart" }],
    [40, network("$host", false)],
  ],
  // Scenario: no timeout proves a cut-off host off, and its guests write until a user powers it off and confirms that.
  ({ random }) => [
    [0, ...random.pick(WITHOUT_WATCHDOG)],
    [10, network("$host", false)],
    [20, { op: "arm" }],
    [random.between(40, 90), power("$host", false), { op: "node.confirm-off", node: "$host" }],
  ],
];

export const COMMANDS: readonly Motif[] = [
  move,
  moveAway,
  restart,
  maintenance,
  once("service.want", ({ random }) => ({ state: random.pick(["started", "started", "stopped", "disabled"]) })),
  once("service.stop", ({ random }) => ({ timeout: random.int(0, 30) })),
  on("$host", ofHost("guest.panic")),
  ({ random }) => [
    [0, { op: "service.lock", lock: random.pick(["backup", "create", "migrate"]) }],
    [duration(random, 60), { op: "service.unlock" }],
  ],
  ({ random }) => [
    [0, { op: "disarm", mode: random.pick(["freeze", "ignore"]) }],
    [duration(random, 90), { op: "arm" }],
  ],
  // A rolling update: each node in turn enters and leaves maintenance.
  ({ random, nodes }) => {
    const each = random.between(8, 25);
    return nodes.flatMap((node, i): Step[] => [
      [i * each, { op: "maintenance", node, enable: true }],
      [(i + 0.8) * each, { op: "maintenance", node, enable: false }],
    ]);
  },
];

/**
 * Deletes and recreates API objects of one of these kinds (undefined: all). A user then confirms that a recreated
 * Cluster may adopt the running hosts, and a recreated Guest its old disks.
 */
export function reapplied(...kinds: readonly (string | undefined)[]): Motif {
  return ({ random, service, node }) => {
    const [kind, seconds] = [random.pick(kinds), random.pick([0.1, 1, 5, 30])];
    const name = random.chance(0.7) && { ClusterNode: node, Guest: service, HAResource: service }[kind ?? ""];
    const adopts = random.int(5, 20);
    return [
      [0, { op: "objects.reapply", ...(kind && { kind }), ...(name && { name }), seconds, adopt_after: adopts }],
      [seconds + adopts, { op: (kind ?? "Cluster") === "Cluster" ? "cluster.adopt" : "delay" }],
    ];
  };
}

export const OBJECTS: readonly Motif[] = [
  reapplied("Cluster", "Cluster", undefined),
  reapplied("Guest", "HAResource"),
  reapplied("ClusterNode", "HAGroup", "HARule"),
  oneOf(ofHost("guest.bind"), ofHost("finalizer.strip")),
  oneOf(
    once("release.reinstall", ({ random }) => ({ seconds: random.int(1, 20) })),
    once("release.second"),
    once("namespace.delete", ({ random }) => (random.chance(0.5) ? { first: "Lease" } : {})),
  ),
  ({ random, node }) => [
    [0, { op: "agent.kill", node }],
    [1, { op: "node.remake", node, id: random.int(20, 99), seconds: 1 }],
    [random.between(30, 80), { op: "agent.ensure", node }],
  ],
];

const clusterShutdown: Motif = ({ random, nodes, node }) => [
  [0, { op: "cluster.allow-shutdown" }],
  [1, { ...random.pick([{ op: "cluster.shutdown" }, { op: "node.battery-low", node }]), seconds: 60 }],
  ...nodes.map((each): Step => [random.between(70, 90), power(each, true)]),
];

/** Events that come without regard for what is in progress. */
export const INTERRUPTIONS: readonly Motif[] = [
  clusterShutdown,
  once("node.renumber", ({ node }) => ({ node, address: "10.0.9.1" })),
  ({ random }) => [
    [0, want("stopped"), { op: "guest.request", action: "Stop", force: true }],
    [duration(random, 30), want("started")],
  ],
];

const newTimings = once("timings.set", ({ random }) => ({
  ...(random.chance(0.7) && { watchdog_seconds: random.pick([5, 10, 30, 60]) }),
  ...(random.chance(0.7) && { token_milliseconds: random.pick([1000, 3000, 10_000]) }),
}));

export const SETTINGS: readonly Motif[] = [
  newTimings,
  followed(newTimings, lost),
  once("votes.set", ({ random, node }) => ({ node, votes: random.int(0, 3) })),
  // Scenario: a host is cut off during a quorum override, misses its removal, and may still consider itself quorate.
  ({ random, nodes, node }) => [
    [0, { op: "quorum.override", expected_votes: random.chance(0.6) ? 1 : random.int(1, nodes.length) }],
    [random.between(0, 20), ...random.some([network(node, false)], 0.7)],
    [random.between(5, 60), { op: "quorum.override" }],
  ],
  // Scenario: a host misses the end of an override while it is still a member, and is confirmed off much later.
  ({ random, nodes: [node = ""] }) => [
    [0, { op: "quorum.override", expected_votes: 1 }],
    [10, { op: "api.reach", nodes: [node], controllers: false, up: false, alone: true }],
    [12, { op: "quorum.override" }],
    [random.between(12, 30), network(node, false)],
    [random.between(60, 110), power(node, false), { op: "node.confirm-off", node }],
  ],
];

/**
 * Restores etcd during a control plane outage. Some, all or no hosts reboot meanwhile. Often, all hosts that stayed up
 * reconnect to the API server much later than the rebooted ones. The guest's new host, usually `$copy`, has the most
 * evidence of the restore, so it is often the only host that reboots, or the only one that stays up.
 * @param off hosts that are off already, and boot after the etcd restore
 */
const restore =
  (...off: string[]): Motif =>
  ({ random, nodes }) => {
    const [seconds, one] = [random.int(2, 20), random.pick(random.chance(0.75) ? nodes.slice(1, 2) : nodes)];
    const except = (some: readonly string[]) => nodes.filter((node) => !some.includes(node));
    const group = random.chance(0.8) ? random.pick([nodes, [one], except([one])]) : random.some(nodes, 0.3);
    const rebooted = [...off, ...group];
    const delayed = random.pick([[], except(rebooted), except(rebooted), random.some(nodes, 0.4)]);
    const api: Fault = (node, up) => ({ op: "api.reach", nodes: [node], controllers: false, alone: true, up });
    const hosts = nodes.flatMap((node): Step[] => {
      const fault = rebooted.includes(node) ? power : api;
      const late = delayed.includes(node) ? random.between(35, 80) : random.between(0, 5);
      return [
        [0, fault(node, false)],
        [seconds + late, fault(node, true)],
      ];
    });
    return [[0, { op: "leader.crash", seconds, standby: false }], [seconds - 1, { op: "store.restore" }], ...hosts];
  };

const change = oneOf(moveAway, moveAway, on("$host", powerCycle, maintenance), whileStopped(moveAway));
const failover: Motif = () => [
  [0, power("$host", false)],
  [20, { op: "delay" }],
];

/** The guest moves, loses its watchdog, and keeps running on a cut-off host until a user powers that off. */
const unguardedElsewhere: Motif = ({ random }) => [
  [0, { op: "service.move", target: "$copy", mode: "restart" }],
  [random.between(10, 25), { op: "disarm", mode: random.pick(["freeze", "ignore"]) }],
  [random.between(30, 40), network("$copy", false)],
  [random.between(42, 60), { op: "store.restore" }],
  [random.between(110, 140), power("$copy", false), { op: "node.confirm-off", node: "$copy" }],
];

/** Fault sequences: etcd is backed up, the guest changes its node, and etcd is restored to the outdated state. */
export const RESTORES = [
  later(followed(once("store.backup"), on("$copy", move)), restore()),
  later(followed(once("store.backup"), change), restore(), restore(), restore(), once("store.restore")),
  later(followed(once("store.backup"), failover), restore("$host")),
  followed(once("store.backup"), unguardedElsewhere),
];

/** Backs etcd up at any moment of a history that ends at `end`, and restores it at a later one, or soon after the end. */
export function restoreWithin(end: number): Motif {
  return (scene) => {
    const backedUp = scene.random.between(FIRST_FAULT, end);
    const restored = oneOf(restore(), once("store.restore"), later(failover, once("store.restore")))(scene);
    return [[backedUp, { op: "store.backup" }], ...shifted(restored, scene.random.between(backedUp + 5, end + 30))];
  };
}
