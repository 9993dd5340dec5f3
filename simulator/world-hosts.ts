/** Creates a simulated cluster's hosts, and handles their watchdog resets, shutdowns and corosync reloads. */
import { NAMESPACE } from "./cluster-objects.ts";
import type { DataRules } from "./disks/data-rules.ts";
import { type NodeParts, SimulatedNode } from "./host/node.ts";
import { confOn } from "./host/simulated-host.ts";
import type { Invariants } from "./invariants.ts";
import type { Recorder } from "./recorder.ts";
import { recordingLog } from "./recording-log.ts";
import type { Stage } from "./stage.ts";

const POWER_OFF_MS = 1_000;
const REBOOT_MS = 10_000;

interface World extends Stage, Pick<NodeParts, "ports" | "seams"> {
  readonly recorder: Recorder;
  readonly invariants: Invariants;
  readonly dataRules: DataRules;
}

interface NodeOptions {
  readonly peers: NodeParts["peers"];
  /** Called before the watchdog resets the host. */
  readonly resets: (node: SimulatedNode) => void;
}

export function makeNode(world: World, name: string, number: number, { peers, resets }: NodeOptions): SimulatedNode {
  const { scenario, recorder, time, invariants } = world;
  const { cpus = 0, memory = 0 } = scenario.nodes[name] ?? {};
  return new SimulatedNode({
    ...world,
    name,
    number,
    namespace: NAMESPACE,
    hasProtection: scenario.cluster.protection,
    hasLateWatchdog: scenario.cluster.lateWatchdogs,
    peers,
    log: recordingLog(recorder, () => time.now / 1000, name),
    capacity: { cpu: cpus, memoryBytes: memory },
    usage: (guest) => world.usageOf(guest),
    guestStarted: (guest) => invariants.guestStarted(guest, name),
    agentStarted: () => invariants.agentStarted(name),
    onReset: (node) => {
      resets(node);
      cutPower(world, node, "watchdog");
      world.env("node.self-fenced", { subject: name });
    },
    onDown: (node, kind) => goDown(world, node, kind),
    reloadRing: () => reloadRing(world, name),
  });
}

export function cutPower(world: World, node: SimulatedNode, cause: string): void {
  world.env("inject", { cmd: { op: "node.power", node: node.name, on: false }, cause });
  node.powerOff();
  world.corosync.settle();
}

function goDown(world: World, node: SimulatedNode, kind: "reboot" | "power-off"): void {
  world.time.after(POWER_OFF_MS, () => {
    if (!node.goesDown) return;
    world.dataRules.goesDown(node.name);
    cutPower(world, node, kind);
    if (kind !== "reboot") return;
    world.time.after(REBOOT_MS, () => {
      world.env("inject", { cmd: { op: "node.power", node: node.name, on: true }, cause: "reboot" });
      world.powerOn(node.name);
    });
  });
}

/** Makes every member of the host's corosync partition reload its own corosync.conf, as `corosync-cfgtool -R` does. */
function reloadRing({ corosync, nodes }: World, name: string): void {
  const { members } = corosync.membership(name);
  for (const member of members.length === 0 ? [name] : members) {
    const host = nodes.get(member);
    const isRunning = corosync.loaded(member) !== undefined;
    if (host !== undefined && isRunning) corosync.load(member, confOn(host.disk));
  }
}
