import { endHost, requestClusterShutdown } from "../../agent/ha/shutdown/index.ts";
import type { Host, PortEnds } from "../../agent/host/index.ts";
import { KeeperClient, UNIT_NAME } from "../../agent/keeper/index.ts";
import { NodeAgent } from "../../agent/node-agent.ts";
import { CLUSTER_NODES } from "../../crds/index.ts";
import type { KubeClient } from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { RemoteClock } from "../../lib/remote-clock.ts";
import { ApiLink } from "../api/api-link.ts";
import type { MemoryApi } from "../api/memory-api.ts";
import type { Corosync } from "../corosync.ts";
import type { Disks } from "../disks/disks.ts";
import type { Guests } from "../guests.ts";
import type { Network } from "../network.ts";
import { Process } from "../process.ts";
import type { Random } from "../random.ts";
import type { Usage } from "../scenario.ts";
import type { Seams } from "../seams.ts";
import type { VirtualTime } from "../virtual-time.ts";
import { agentParts, type SimulatedGuests } from "./agent-parts.ts";
import { cmapEntries, linkTraffic, quorumState, vacantIds } from "./corosync-answers.ts";
import { Disk } from "./disk.ts";
import type { FenceDevices } from "./fence-device.ts";
import { KeeperUnit } from "./keeper-unit.ts";
import type { Ports } from "./ports.ts";
import { confOn, SimulatedHost } from "./simulated-host.ts";
import { KernelWatchdog } from "./watchdog-device.ts";

export interface NodeParts {
  readonly name: string;
  /** The host's number, from which its IP address is derived. */
  readonly number: number;
  readonly namespace: string;
  readonly time: VirtualTime;
  readonly api: MemoryApi;
  readonly network: Network;
  readonly corosync: Corosync;
  readonly guests: Guests;
  readonly disks: Disks;
  readonly hasProtection?: boolean;
  readonly hasLateWatchdog?: boolean;
  readonly random: Random;
  readonly log: Logger;
  readonly capacity: { readonly cpu: number; readonly memoryBytes: number };
  readonly usage: (guest: string) => Usage;
  readonly guestStarted: (guest: string) => void;
  readonly agentStarted: () => void;
  /** Called when the watchdog resets the host. */
  readonly onReset: (node: SimulatedNode) => void;
  /** Called when an orderly shutdown has finished. */
  readonly onDown: (node: SimulatedNode, kind: "reboot" | "power-off") => void;
  readonly reloadRing: () => void;
  readonly fenceDevices: FenceDevices;
  readonly ports: Ports;
  readonly seams: Seams;
  /** The link to a second site, if there is one. */
  readonly peers?: SimulatedGuests["peers"];
}

interface Agent {
  readonly process: Process;
  readonly stop: AbortController;
  /** Releases the simulator's resources for a dead agent. */
  forget: () => void;
  isFrozen: boolean;
}

const RELEASE = { folder: "/image", version: "1.0.0", node: "bin/node", script: "lib/quorate.mjs" };
/** The delay before systemd restarts an agent that has exited. */
const AGENT_RESTART_MS = 1_000;

/** A host: its power, its boots, and the processes that live on it. */
export class SimulatedNode {
  readonly name: string;
  readonly disk = new Disk();
  readonly device: KernelWatchdog;
  readonly keeper: KeeperUnit;
  /** The host's connection to the API server. */
  readonly link = new ApiLink();
  readonly #parts: NodeParts;
  /** When the current boot began, in virtual milliseconds. */
  poweredAt = 0;
  #boots = 0;
  #bootedAt = 0;
  /** The process that represents systemd and the kernel. Undefined while the host is off. */
  #machine: Process | undefined;
  #agent: Agent | undefined;
  #processes: Process[] = [];
  #isFrozen = false;
  #goesDown: string | undefined;
  /** The error of the host's wall clock, in milliseconds. No decision may depend on it. */
  wallOffset = 0;
  /** The freezes from which the host has resumed, in virtual milliseconds. */
  readonly freezes: { readonly from: number; readonly until: number }[] = [];
  #frozenAt = 0;
  /** Incremented whenever an agent starts or dies. */
  life = 0;

  constructor(parts: NodeParts) {
    const { name, time, corosync, log, seams } = parts;
    this.name = name;
    this.#parts = parts;
    this.device = new KernelWatchdog(time, () => parts.onReset(this), seams, parts.hasLateWatchdog);
    this.keeper = new KeeperUnit({
      time,
      disk: this.disk,
      device: this.device,
      log,
      boot: () => ({ at: this.#bootedAt, id: this.bootId }),
      register: (process) => this.#register(process),
      ask: () => this.#askCorosync(),
      traffic: () => linkTraffic(corosync, name),
      maps: () => cmapEntries(corosync, name),
      vacant: (isMember) => vacantIds(corosync, name, isMember),
    });
  }

  get power(): boolean {
    return this.#machine !== undefined;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  get bootId(): string {
    return `${this.name}-boot-${this.#boots}`;
  }

  get boots(): number {
    return this.#boots;
  }

  get goesDown(): boolean {
    return this.#goesDown !== undefined;
  }

  /** Whether the host has an agent that is not frozen. */
  get agentRuns(): boolean {
    return this.#agent?.process.runs === true;
  }

  isInMaintenance(api: MemoryApi): boolean {
    const { name, namespace } = this.#parts;
    return api.peek(CLUSTER_NODES, { namespace, name })?.spec.availability === "Maintenance";
  }

  powerOn(): void {
    if (this.power) return;
    const { time, corosync, name, number } = this.#parts;
    this.#boots += 1;
    this.poweredAt = time.now;
    // Give each host's monotonic clock a different origin.
    this.#bootedAt = time.now - 30_000 - number * 137;
    this.#goesDown = undefined;
    this.#isFrozen = false;
    this.disk.boot();
    this.#machine = this.#process();
    corosync.setFrozen(name, false);
    corosync.load(name, this.#isEnabled("corosync.service") ? confOn(this.disk) : undefined);
    if (this.#isEnabled(UNIT_NAME)) this.keeper.start();
    this.startAgent();
  }

  /** Cuts the host's power, which kills all its processes and guests. */
  powerOff(): void {
    if (!this.power) return;
    const { corosync, disks, guests, name } = this.#parts;
    const isUnreported = !(this.agentRuns && this.link.isGood) && corosync.membership(name).members.length > 1;
    disks.vanishes(name, this.goesDown || isUnreported);
    this.killAgent();
    for (const process of this.#processes) process.kill();
    this.#processes = [];
    this.#machine = undefined;
    this.keeper.powerOff();
    this.device.reset();
    guests.lose(name);
    corosync.load(name, undefined);
  }

  /** Freezes the whole host, including its guests. Its hardware watchdog keeps counting. */
  freeze(): void {
    if (this.#isFrozen || !this.power) return;
    this.#isFrozen = true;
    this.#frozenAt = this.#parts.time.now;
    for (const process of this.#processes) process.freeze();
    this.#parts.corosync.setFrozen(this.name, true);
  }

  thaw(): void {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    this.freezes.push({ from: this.#frozenAt, until: this.#parts.time.now });
    this.#parts.corosync.setFrozen(this.name, false);
    for (const process of this.#processes) process.thaw();
  }

  startAgent(): void {
    const machine = this.#machine;
    if (machine === undefined || this.#agent !== undefined) return;
    const { api, log, name, namespace, guests, usage, network, guestStarted, agentStarted, random, seams } =
      this.#parts;
    this.life += 1;
    const process = this.#process();
    const started: Agent = { process, stop: new AbortController(), forget: () => undefined, isFrozen: false };
    const clock = new RemoteClock(process);
    const client = api.client(this.link, process, clock);
    const agent = new NodeAgent(
      {
        node: name,
        namespace,
        mode: "SystemdUnit",
        host: this.#host(process),
        client: (seams.agent?.(client, name) ?? client) as unknown as KubeClient,
        clock,
        log,
        accelerator: "TCG",
        release: RELEASE,
        random: () => random.between(0, 1),
      },
      (options, lrm) => {
        const parts = agentParts(options, lrm, {
          guests,
          disks: this.#parts.disks,
          files: this.disk,
          hasProtection: this.#parts.hasProtection === true,
          machine,
          agent: process,
          usage,
          reaches: (other) => network.reaches(name, other),
          onStarted: guestStarted,
          peers: this.#parts.peers,
          seams,
        });
        started.forget = () => void parts.context.caches.stop();
        return parts;
      },
    );
    this.#agent = started;
    agentStarted();
    // Like systemd, restart the agent whenever it exits.
    const ended = () => {
      if (this.#agent === started) this.restartAgent();
    };
    agent.run(started.stop.signal).then(ended, ended);
  }

  /** Kills the agent immediately, as SIGKILL does. */
  killAgent(): void {
    const agent = this.#agent;
    if (agent === undefined) return;
    this.#agent = undefined;
    this.life += 1;
    agent.process.kill();
    this.#processes = this.#processes.filter((process) => process !== agent.process);
    // The agent's process is already dead, so stopping its loops only frees the simulator's own resources.
    agent.stop.abort();
    agent.forget();
  }

  /** Kills the agent and starts a new one a second later. Guests keep running. */
  restartAgent(): void {
    this.killAgent();
    this.#parts.time.after(AGENT_RESTART_MS, () => this.startAgent());
  }

  setAgentFrozen(frozen: boolean): void {
    const agent = this.#agent;
    if (agent === undefined || agent.isFrozen === frozen) return;
    agent.isFrozen = frozen;
    if (frozen) agent.process.freeze();
    else agent.process.thaw();
  }

  /** Begins an orderly shutdown of the host. It goes down once the agent's real shutdown hook, `endHost`, returns. */
  shutDown(kind: "reboot" | "power-off"): void {
    const machine = this.#machine;
    if (machine === undefined || this.#goesDown !== undefined) return;
    const { log, guests, name, onDown } = this.#parts;
    this.#goesDown = kind === "reboot" ? "reboot.target" : "poweroff.target";
    const running = async () => [...guests.runningOn(name)];
    const host = this.#host(machine);
    const keeper = new KeeperClient(this.keeper.lineFor(machine), { timeoutMs: 5_000 });
    const stopMachines = async () => undefined;
    void endHost({ host, clock: machine, log, guests: { running, stopMachines }, keeper }).then(() =>
      onDown(this, kind),
    );
  }

  /** Runs `quorate shutdown` on the host. */
  shutDownCluster(seconds: number): void {
    const clock = this.#machine;
    if (clock === undefined) return;
    requestClusterShutdown({ host: this.#host(clock), clock }, { seconds, dryRun: false }).catch((error: Error) =>
      this.#parts.log.warn(error.message),
    );
  }

  #host(caller: Process): Host {
    const { name, number, corosync, capacity, reloadRing, fenceDevices, ports, seams } = this.#parts;
    const keeper = this.keeper.lineFor(caller);
    const parts = {
      name,
      disk: this.disk,
      corosync,
      bootId: this.bootId,
      units: {
        [UNIT_NAME]: this.keeper,
        "corosync.service": {
          get isActive() {
            return corosync.loaded(name) !== undefined;
          },
          start: () => corosync.load(name, confOn(this.disk)),
          stop: () => corosync.load(name, undefined),
        },
      },
      goesDown: () => this.#goesDown,
      powerOff: (afterMs: number) => void this.#machine?.sleep(afterMs).then(() => this.shutDown("power-off")),
      keeper: seams.keeperLine?.(keeper) ?? keeper,
      reloadRing,
      fenceDevices,
      repository: this.#parts.disks.repository,
      openPort: (ends: PortEnds) => ports.open(name, ends),
      hardware: {
        addresses: () => [{ interface: "eth0", address: this.#parts.network.addresses.get(name) ?? addressOf(number) }],
        capacity: () => capacity,
      },
    };
    const host = new SimulatedHost(parts, caller);
    return seams.host?.(host) ?? host;
  }

  #process(): Process {
    const process = new Process(this.#parts.time, this.#bootedAt, () => this.wallOffset);
    this.#register(process);
    return process;
  }

  #register(process: Process): void {
    this.#processes.push(process);
    if (this.#isFrozen) process.freeze();
  }

  #isEnabled(unit: string): boolean {
    return this.disk.isThere(`/etc/enabled/${unit}`);
  }

  /** Answers the keeper's quorum query. Throws if corosync is not running. */
  async #askCorosync() {
    const { corosync, name, seams } = this.#parts;
    const quorum = quorumState(corosync, name);
    if (quorum === undefined) throw new Error("it does not run");
    return seams.corosync?.(quorum, name) ?? quorum;
  }
}

/** The corosync address of the nth host, in 10.0.0.0/16. */
export function addressOf(number: number): string {
  return `10.0.${number >> 8}.${number & 255}`;
}
