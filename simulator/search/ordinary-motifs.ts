/** What happens to a cluster on an ordinary day. Each motif is one fault or one action, and ends with its repair. */
import type { Random } from "../random.ts";
import type { Op } from "../scenario.ts";
import { isolation, maintenance, moveAway, powerCycle, restart, shutdown } from "./cluster-motifs.ts";
import {
  between,
  down,
  endOf,
  type Fault,
  type Motif,
  on,
  once,
  oneOf,
  outage,
  power,
  type Scene,
  type Step,
  shifted,
  want,
} from "./motif.ts";

/** The longest wait for a healthy cluster. It allows for a host's five minutes of patience after a shutdown. */
const RECOVERS_SECONDS = 400;
export const HEALTHY: Op = { op: "cluster.healthy", early: true };

/** Plays the motifs in turn, and waits for a healthy cluster after each. */
export function inTurn(...motifs: readonly Motif[]): Motif {
  return (scene) => {
    const steps: Step[] = [];
    for (const motif of motifs) {
      steps.push(...shifted(motif(scene), endOf(steps) + scene.random.between(1, 15)));
      if (steps.at(-1)?.[1] !== HEALTHY) steps.push([endOf(steps) + RECOVERS_SECONDS, HEALTHY]);
    }
    return steps;
  };
}

const host = (...motifs: Motif[]) => on("$host", ...motifs);
const kubernetes = (up: boolean): Op => ({ op: "api.reach", up, alone: true });

function shuffled(random: Random, nodes: readonly string[]): string[] {
  const left = [...nodes];
  return nodes.flatMap(() => left.splice(random.int(0, left.length - 1), 1));
}

/** Switches the hosts on in any order. The last one, mostly the guest's, is late: by six minutes with `missesWait`. */
function boots({ random, nodes }: Scene, missesWait = false): Step[] {
  const last = random.chance(0.75) ? "$host" : random.pick(nodes);
  const late = missesWait ? random.between(335, 360) : random.between(15, 70);
  return nodes.map((node) => [node === last ? late : random.between(0, 5), power(node, true)]);
}

/** Somebody types `poweroff` on each host. Kubernetes may run on them, and then ends with the second. */
const poweredOff: Motif = (scene) => {
  const { random, nodes } = scene;
  const gap = random.pick([0, 2, 10, 10, 20]);
  const order = random.chance(0.5) ? nodes.toReversed() : shuffled(random, nodes);
  const offs = order.map((node, i): Step => [i * gap, { op: "node.shutdown", node }]);
  const back = endOf(offs) + 100;
  const api: Step[] = [
    [gap + 3, kubernetes(false)],
    [back, kubernetes(true)],
  ];
  return [...offs, ...(random.chance(0.25) ? api : []), ...shifted(boots(scene), back)];
};

const powerCut: Motif = (scene) => {
  const { random, nodes } = scene;
  const seconds = random.int(5, 40);
  const controllers = random.some([{ op: "leader.crash", seconds: seconds + random.int(0, 20), standby: false }], 0.6);
  return [[0, ...nodes.map((node) => power(node, false)), ...controllers], ...shifted(boots(scene), seconds)];
};

/** An administrator or a UPS shuts the cluster down. */
function clusterShutdown(hasKubernetes: boolean): Motif {
  return (scene) => {
    const { random, node } = scene;
    const seconds = hasKubernetes ? random.pick([120, 240]) : 240;
    const ups = { op: "node.battery-low", node, seconds };
    return [
      [0, { op: "cluster.allow-shutdown" }],
      [10, kubernetes(hasKubernetes)],
      [11, hasKubernetes && random.chance(0.5) ? { op: "cluster.shutdown", seconds } : ups],
      [seconds + 20, kubernetes(true)],
      ...shifted(boots(scene, random.chance(hasKubernetes ? 0.3 : 0.8)), seconds + 20),
    ];
  };
}

/** The guest's host is powered off while it has much to send. */
const slowShutdown: Motif = ({ random, nodes }) => {
  const seconds = random.pick([20, 70, 70, 150]);
  const links = (how: object) => nodes.slice(1).map((node) => ({ op: "transfer.link", node, ...how }));
  return [
    [0, ...links({ seconds })],
    [1, { op: "node.shutdown", node: "$host" }],
    [2 * seconds + 60, power("$host", true), ...links({})],
  ];
};

/** A fault that an administrator repairs after up to three minutes, whatever the cluster does meanwhile. */
function until(fault: Fault): Motif {
  return ({ random, node }) => [
    [0, fault(node, false)],
    [random.between(20, 180), fault(node, true)],
  ];
}

const hostLost = host(powerCycle, powerCycle, shutdown);
const reboot = once("node.reboot", ({ node }) => ({ node }));
const fullPool = until(between("pool.fill", "pool.mend"));
const stop: Motif = () => [[0, want("stopped")]];
const start: Motif = () => [[0, want("started")]];
const suspend = (isSuspended: boolean) => once("job.suspend", () => ({ suspend: isSuspended }));
const deleteJobs: Motif = ({ random, nodes }) => {
  const keep = random.chance(0.6);
  return [[0, ...nodes.map((target) => ({ op: "job.delete", target, keep }))]];
};
const wrongLabels = until((_, isOver) => ({ op: "guest.label", wrong: !isOver }));
const oldManifest = once("guest.apply");

/** What the guest of a motif must have. */
export type Needs = "nothing" | "copies" | "jobs" | "policy" | "no-copies" | "slow-stop" | "ha-policy";

const runJob = once("job.run", () => ({ target: "$copy" }));
const yearPasses = once("points.age");

export const ORDINARY: readonly (readonly [Needs, Motif])[] = [
  ["nothing", poweredOff],
  ["copies", slowShutdown],
  ["slow-stop", clusterShutdown(false)],
  ["no-copies", inTurn(moveAway, host(powerCycle))],
  ["nothing", powerCut],
  ["copies", host(fullPool)],
  ["nothing", host(until(down("node.ring")))],
  ["policy", inTurn(once("policy.delete"), hostLost)],
  ["nothing", until(between("system-disk.fill", "system-disk.mend"))],
  ["copies", inTurn(suspend(true), oneOf(hostLost, hostLost, oldManifest), suspend(false))],
  ["nothing", oneOf(clusterShutdown(true), clusterShutdown(false))],
  ["ha-policy", oneOf(wrongLabels, inTurn(stop, wrongLabels, start))],
  ["nothing", oneOf(hostLost, powerCycle, shutdown, isolation, outage(down("node.network")), reboot)],
  ["jobs", inTurn(deleteJobs, hostLost)],
  ["nothing", inTurn(oneOf(moveAway, stop, hostLost), oldManifest)],
  ["copies", oneOf(fullPool, until(down("transfer.link")), wrongLabels)],
  ["nothing", oneOf(moveAway, maintenance, restart, inTurn(stop, hostLost, start))],
  ["copies", inTurn(host(powerCycle), runJob, yearPasses, yearPasses)],
];
