/** Generators of random fault sequences for guests with local disks. Data loss takes several faults in order. */
import { liveFaults } from "../live/faults.ts";
import { STEPS } from "../live/migrations.ts";
import { moveFaults } from "../storage-moves/faults.ts";
import { MOVE_STEPS } from "../storage-moves/steps.ts";
import { syncFaults } from "../sync/faults.ts";
import { SYNC_STEPS } from "../sync/links.ts";
import {
  clockStep,
  isolation,
  maintenance,
  move,
  moveAway,
  powerCycle,
  reapplied,
  restart,
  shutdown,
} from "./cluster-motifs.ts";
import {
  atStep,
  between,
  down,
  drawn,
  duration,
  during,
  endOf,
  followed,
  lasting,
  later,
  type Motif,
  on,
  once,
  oneOf,
  outage,
  power,
  shifted,
  together,
  whileStopped,
  within,
} from "./motif.ts";
import { overlapping, storageMove } from "./overlapping.ts";
import { randomJob } from "./setup.ts";

const host = (...motifs: Motif[]) => on("$host", ...motifs);
const copy = (...motifs: Motif[]) => on("$copy", ...motifs);

const run = once("job.run", ({ node }) => ({ target: node }));
const deleteJob = once("job.delete", ({ random, node }) => ({ target: node, keep: random.chance(0.3) }));
const addJob = (isSync: boolean) =>
  once("job.add", ({ random, node }) => ({ target: node, ...randomJob(random, isSync) }));
const endReplication: Motif = ({ nodes }) => [
  [0, { op: "policy.unselect" }, ...nodes.map((target) => ({ op: "job.delete", target }))],
];
const newDisks = once("pool.mend", ({ node }) => ({ node, empty: true }));
const deadLink = outage(down("transfer.link"), 150);
const slowLink = (seconds: number) =>
  outage((node, isOver) => ({ op: "transfer.link", node, ...(!isOver && { seconds }) }), 150);
const poolLost = drawn(({ random }) =>
  outage(
    (node, isOver) => (isOver ? { op: "pool.mend", node, empty: random.chance(0.6) } : { op: "pool.lose", node }),
    170,
  ),
);
const pointsEnd = oneOf(
  together(once("points.discard"), once("leftovers.remove")),
  followed(once("points.age"), once("points.age")),
);
const hostEnds = host(powerCycle, isolation, shutdown);

/** Fault sequences that leave a guest's copies with different ages, and then make it depend on one of them. */
export const COPIES = [
  hostEnds,
  within(host(deadLink), whileStopped(host(powerCycle))),
  within(host(deadLink), whileStopped(later(host(powerCycle), moveAway))),
  followed(oneOf(copy(run), on("$spare", run)), host(powerCycle)),
  followed(copy(run), within(copy(deadLink), host(isolation, shutdown))),
  followed(copy(move), copy(powerCycle, isolation, poolLost), followed(host(move), host(powerCycle))),
  within(copy(slowLink(100)), followed(copy(run), hostEnds, move)),
  within(copy(maintenance), followed(copy(run), followed(host(powerCycle), on("$spare", powerCycle)))),
  later(host(clockStep), during(deadLink, hostEnds)),
  oneOf(later(host(newDisks), endReplication), during(host(poolLost), endReplication, deleteJob)),
];

export const STORAGE = [
  newDisks,
  poolLost,
  lasting(between("pool.fill", "pool.mend"), 170),
  lasting(between("pool.suspend", "pool.mend"), 170),
  during(deadLink, hostEnds, move),
  whileStopped(powerCycle, shutdown, poolLost, move),
  during(maintenance, move, restart, shutdown, whileStopped(move)),
  during(host(powerCycle), powerCycle, once("service.consent")),
  later(host(powerCycle), followed(pointsEnd, powerCycle)),
  followed(oneOf(deleteJob, once("policy.delete"), reapplied("ReplicationJob")), addJob(false), powerCycle),
];

const liveMove = once("service.move", ({ random }) => ({ target: random.pick(["$copy", "$spare"]), mode: "live" }));
const liveFault = atStep("migration.at", [...STEPS, ...STEPS.slice(STEPS.indexOf("paused"))], liveFaults);

export const MIGRATIONS = [together(liveFault, liveMove), together(liveFault, liveFault, liveMove)];

const moveVolumes: Motif = ({ random }) => [[0, storageMove(random)]];

export const STORAGE_MOVES = [
  together(
    atStep("volume.at", MOVE_STEPS, (service) => moveFaults(service, "$spare")),
    moveVolumes,
  ),
  followed(moveVolumes, once("volume.revert"), hostEnds, moveAway),
];

const syncFault = atStep("sync.at", [...SYNC_STEPS, "prepare", "promote"], syncFaults);
const change = oneOf(
  restart,
  moveAway,
  followed(on("$spare", move), host(move)),
  whileStopped(move, once("snapshot.restore"), once("backup.restore")),
  once("guest.panic", () => ({ node: "$host" })),
  pointsEnd,
  oneOf(once("volume.add"), once("volume.remove"), once("volume.grow"), moveVolumes),
  followed(copy(deleteJob), copy(addJob(true))),
  maintenance,
  host(powerCycle, during(powerCycle, host(newDisks))),
);

/**
 * Generates a test sequence: a fault disables the node with a guest's synchronous copy, the guest undergoes operations
 * such as a restart, and the fault ends. The node then has an outdated copy, which no failover may take as in sync.
 */
const interrupted: Motif = (scene) => {
  const faults = [
    power,
    down("transfer.link"),
    between("pool.fill", "pool.mend"),
    between("agent.kill", "agent.ensure"),
  ];
  const fault = scene.random.pick(faults);
  const away = followed(() => [[0, fault("$copy", false)]], change, followed(change, change))(scene);
  // When the replication target comes back, its synchronous copy is outdated for a few seconds. Inject more faults at
  // that moment, to test that no failover uses the outdated copy.
  const back = together(...scene.random.some([syncFault, copy(move), change], 0.5))(scene);
  return [...away, ...shifted([[0, fault("$copy", true)], ...back], endOf(away) + scene.random.int(3, 12))];
};

export const SESSIONS = [interrupted, interrupted, within(syncFault, restart, hostEnds, liveMove)];

const cancelled: Motif = ({ random }) => {
  const requests = { snapshot: "snapshot.take", backup: "backup.take", restore: "backup.restore", drill: "drill.run" };
  const [kind, op] = random.pick(Object.entries(requests));
  const again = random.chance(0.5) && { seconds: random.pick([0.1, 5]) };
  return [
    [0, { op }],
    [duration(random, 6), { op: "operation.delete", kind, ...again }],
  ];
};

export const PROTECTION = [
  overlapping(false),
  overlapping(false),
  cancelled,
  within(
    lasting((_, up) => ({ op: "store.reach", up })),
    once("backup.take"),
    once("backup.restore"),
  ),
  oneOf(once("guest.hang"), once("guest.shutdown")),
  // Another operation arrives during a final sync that has time to finish.
  within(
    together(once("snapshot.take"), copy(slowLink(4))),
    within(host(shutdown, isolation), once("snapshot.restore"), once("snapshot.take"), once("backup.take"), copy(run)),
  ),
];
