/** Operations of a scenario that change hosts, their processes or their network. */

import { QuorateError } from "../lib/errors.ts";
import { administer } from "./administration.ts";
import { followAdvice } from "./advice.ts";
import { hasFailedReset } from "./failed-reset.ts";
import type { SimulatedNode } from "./host/node.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

type Fault = (op: Op, world: Stage) => void;

const node = (op: Op): string => String(op.node);

const FAULTS: Readonly<Record<string, Fault>> = {
  "node.power": (op, world) => {
    if (op.on === true) world.powerOn(node(op));
    else world.host(node(op)).powerOff();
  },
  /** The host reaches nobody: neither its peers nor the API. */
  "node.network": (op, world) => {
    world.host(node(op)).link.set({ cut: op.up !== true, isServerAlone: false });
    world.network.setHost(node(op), op.up === true);
  },
  /** Cuts or restores only the host's corosync links. The API server stays reachable. */
  "node.ring": (op, world) => world.network.setHost(node(op), op.up === true),
  /** Replaces the host's corosync address. The API server stays reachable. */
  "node.renumber": (op, world) => world.network.addresses.set(node(op), String(op.address)),
  /** Splits the network by `op.cells` (node -> partition). Hosts in `op.without_api` also lose the API server. */
  "network.partition": (op, world) => {
    world.network.partition(op.cells as Record<string, string>);
    for (const name of (op.without_api as string[] | undefined) ?? []) world.host(name).link.set({ cut: true });
  },
  /** Cuts all links between the two `nodes` while `up` is false. Their links to other hosts keep working. */
  "network.pair": (op, world) => {
    const [one = "", other = ""] = op.nodes as string[];
    world.network.setPair(one, other, op.up === true);
  },
  /** Drops packets from `from` to `to` while `up` is false. The other direction keeps working. */
  "network.way": (op, world) => world.network.setWay(String(op.from), String(op.to), op.up === true),
  /** Cuts or restores (`up`) API access for `nodes` (default all), and the controllers unless `controllers: false`. */
  "api.reach": (op, world) => {
    const cut = op.up !== true;
    for (const name of (op.nodes as string[] | undefined) ?? world.names)
      world.host(name).link.set({ cut, isServerAlone: cut && op.alone === true });
    if (op.controllers !== false) for (const pod of world.pods) pod.link.set({ cut });
  },
  /**
   * Degrades the API server for `nodes` (default all) and, unless `controllers` is false, for the controllers. A
   * request takes up to `delay_ms` in each direction, a share fails (`failing`) or loses its answer (`answers_lost`),
   * and watches lag by `watch_lag_ms`. Omitted fields mean no such fault.
   */
  "api.ails": (op, world) => {
    const ails = {
      delayMs: Number(op.delay_ms ?? 0),
      failing: Number(op.failing ?? 0),
      answersLost: Number(op.answers_lost ?? 0),
      watchLagMs: Number(op.watch_lag_ms ?? 0),
    };
    for (const name of (op.nodes as string[] | undefined) ?? world.names) world.host(name).link.set(ails);
    if (op.controllers !== false) for (const pod of world.pods) pod.link.set(ails);
  },
  /** Breaks all API watches. `op.forgets` also compacts the change history, so that clients must list again. */
  "watches.break": (op, world) => {
    if (op.forgets === true) world.api.compact();
    world.api.breakWatches();
  },
  "store.fault": (op, world) => world.host(node(op)).link.set({ cut: op.fail === true }),
  "node.reboot": (op, world) => world.host(node(op)).shutDown("reboot"),
  "node.battery-low": (op, world) => world.host(node(op)).shutDownCluster(Number(op.seconds ?? 120)),
  "node.shutdown": (op, world) => world.host(node(op)).shutDown("power-off"),
  "agent.restart": (op, world) => world.host(node(op)).restartAgent(),
  "guest.panic": (op, world) => world.guests.panic(String(op.service), node(op)),
  /** Kills the process of the guest `op.service` on `op.node`, even if it is paused. */
  "guest.kill": (op, { guests }) => {
    guests.dismiss(String(op.service), node(op));
    guests.panic(String(op.service), node(op));
  },
  "agent.kill": (op, world) => world.host(node(op)).killAgent(),
  "agent.start": (op, world) => world.host(node(op)).startAgent(),
  /** Starts the agent only where none runs. */
  "agent.ensure": (op, world) => world.host(node(op)).startAgent(),
  "agent.freeze": (op, world) => world.host(node(op)).setAgentFrozen(true),
  "agent.thaw": (op, world) => world.host(node(op)).setAgentFrozen(false),
  /** Kills the keeper. systemd restarts it after `seconds` (default 1), unless `restart` is false. */
  "keeper.kill": (op, world) => {
    const { keeper, power } = world.host(node(op));
    keeper.isBroken = op.restart === false;
    if (keeper.isBroken || !power) keeper.stop();
    else keeper.crash(Number(op.seconds ?? 1) * 1000);
  },
  "keeper.freeze": (op, world) => world.host(node(op)).keeper.setFrozen(true),
  "keeper.thaw": (op, world) => world.host(node(op)).keeper.setFrozen(false),
  /** Freezes the whole host, including its guests. Its hardware watchdog keeps counting. */
  "node.freeze": (op, world) => world.host(node(op)).freeze(),
  "node.thaw": (op, world) => world.host(node(op)).thaw(),
  "watchdog.break": (op, world) => {
    world.host(node(op)).device.isBroken = true;
  },
  "watchdog.mend": (op, world) => {
    world.host(node(op)).device.isBroken = false;
  },
  /** Removes the watchdog's driver, so that the device cannot be opened. */
  "watchdog.gone": (op, world) => {
    world.host(node(op)).device.isGone = true;
  },
  "system-disk.fill": (op, world) => {
    world.host(node(op)).disk.isFull = true;
  },
  "system-disk.mend": (op, world) => {
    world.host(node(op)).disk.isFull = false;
  },
  "clock.step": (op, world) => {
    world.host(node(op)).wallOffset += Number(op.seconds) * 1000;
  },
  /**
   * Kills the leading controllers, either now or after the CRM's next write of type `op.after`, such as "takeLease".
   * They restart after `seconds`. With `standby: false`, the other replica is killed too.
   */
  "leader.crash": (op, world) => {
    const crash = { afterMs: Number(op.seconds ?? 5) * 1000, withStandby: op.standby === false };
    if (typeof op.after === "string") world.crashAfter = { ...crash, effect: op.after };
    else world.crashLeader(crash);
  },
  /**
   * Ends all faults, maintenance and guest locks, and rearms HA. Also power-cycles any host that is shutting down, so
   * that it cannot power off later, when the scenario expects no more faults.
   */
  repair: (_op, world) => {
    world.network.mend();
    for (const pod of world.pods) {
      pod.link.mend();
      pod.start();
    }
    for (const host of world.nodes.values()) mend(host, world);
    administer({ op: "arm" }, world);
    administer({ op: "quorum.override" }, world);
    for (const service of world.lockedServices()) administer({ op: "service.unlock", service }, world);
    followAdvice(world);
  },
  /** Brings one host back, with its links and pools. A host that has outlived its watchdog is rebooted. */
  "host.repair": (op, world) => {
    const { disks, network } = world;
    const host = world.host(node(op));
    network.setHost(host.name, true);
    for (const other of world.names) network.setPair(host.name, other, true);
    disks.setPool(host.name, "Available");
    disks.transfers.cut.delete(host.name);
    disks.transfers.slow.delete(host.name);
    const needsReboot = host.power && hasFailedReset(world.api, host);
    mend(host, world);
    if (needsReboot) host.shutDown("reboot");
  },
  "coordinator.stop": (_op, world) => world.crashLeader({ afterMs: 5000, withStandby: false }),
  "coordinator.start": () => undefined,
  "skip-round": () => undefined,
};

function mend(host: SimulatedNode, world: Stage): void {
  host.link.mend();
  host.disk.isFull = false;
  host.device.isBroken = false;
  host.device.isGone = false;
  world.fenceDevices.working.add(host.name);
  host.thaw();
  host.keeper.setFrozen(false);
  host.keeper.isBroken = false;
  if (host.power) host.keeper.start();
  host.setAgentFrozen(false);
  if (host.goesDown) host.powerOff();
  world.powerOn(host.name);
  host.startAgent();
  if (host.isInMaintenance(world.api)) administer({ op: "maintenance", node: host.name, enable: false }, world);
}

/** Injects a fault into hosts, processes or the network. @throws QuorateError UnknownOperation */
export function befall(op: Op, world: Stage): void {
  const fault = Object.hasOwn(FAULTS, op.op) ? FAULTS[op.op] : undefined;
  if (!fault) throw new QuorateError("UnknownOperation", `operation "${op.op}" is not known`);
  fault(op, world);
  world.corosync.settle();
}
