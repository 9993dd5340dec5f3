import {
  type CandidateGuests,
  type GuestDefinition,
  type GuestDriver,
  type GuestProcess,
  type GuestStatus,
  guestProcess,
  type StartOptions,
  type StopOptions,
  serviceProcess,
} from "../../agent/guests/drivers/index.ts";
import type { Guest, GuestMachine } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import type { Disks } from "../disks/disks.ts";
import { volumeAt } from "../disks/pool.ts";
import type { Guests } from "../guests.ts";
import type { Process } from "../process.ts";
import { MemorySwitcher } from "../storage-moves/memory-switcher.ts";

export const START_MS = 1000;
const STOP_MS = 1000;
/** The timeout of a guest start that hangs. */
const START_LIMIT_MS = 60_000;
/** The time from a guest's start to the login prompt on its console. */
const BOOT_MS = 5_000;
/** A guest that is paused for a snapshot resumes automatically after this time. */
const PAUSE_MS = 1000;
export const PROMPT = "login:";
const PANICKED = { reason: "Panicked", message: "its kernel panicked, as the scenario says" };
const NO_SPACE = { reason: "NoSpace", message: "its pool is full" };

export interface GuestUnitsParts {
  readonly guests: Guests;
  readonly disks: Disks;
  readonly node: string;
  readonly namespace: string;
  /** The host's systemd, which finishes starts and stops even if the agent dies. */
  readonly machine: Process;
  /** The calling agent's process. */
  readonly agent: Process;
  readonly onStarted: (guest: string) => void;
}

/**
 * A guest driver whose guests start, stop and fail as the scenario specifies. Each host has one named "Service" and one
 * named "QEMU". Only the first lists running guests, of both types.
 */
export class GuestUnits implements GuestDriver {
  readonly #parts: GuestUnitsParts;
  /** By guest: ends its hanging start. */
  readonly #hanging = new Map<string, AbortController>();
  /** Virtual start time -> its RFC 3339 form. Cached because a guest's reported start time must never vary. */
  readonly #startTimes = new Map<number, string>();
  readonly name: "Service" | "QEMU";
  readonly stopsWithHost = true;
  readonly switcher?: MemorySwitcher;
  readonly quiesce: NonNullable<GuestDriver["quiesce"]> = {
    hold: async ({ name }, level) => {
      const { disks, node, agent } = this.#parts;
      const open = level === "Pause" ? disks.openOn(name, node) : undefined;
      if (open === undefined) return async () => undefined;
      const until = agent.time.now + PAUSE_MS;
      open.stillUntil = until;
      return async () => {
        open.stillUntil = 0;
        if (agent.time.now >= until) throw new QuorateError("SnapshotsTooSlow", `${name} was resumed meanwhile`);
      };
    },
    resumeForgotten: async () => false,
  };
  readonly console: NonNullable<GuestDriver["console"]> = {
    connect: () => Promise.reject(new QuorateError("NotSupported", "nobody types on a simulated console")),
    log: async ({ name }) => {
      const { guests, node, agent } = this.#parts;
      return Buffer.from(agent.time.now - (guests.startedAt(name, node) ?? Infinity) >= BOOT_MS ? PROMPT : "");
    },
  };

  constructor(parts: GuestUnitsParts, name: "Service" | "QEMU") {
    this.name = name;
    this.#parts = parts;
    if (name === "QEMU") this.switcher = new MemorySwitcher(parts);
  }

  async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    const { guests: all, node, agent } = this.#parts;
    return guests.map(({ name }) => {
      if (all.isHeld(name, node)) return { state: "Paused" };
      if (all.hangs(name, node)) return { state: "Unknown", unresponsive: "Hangs" };
      if (this.#hanging.has(name)) return { state: "Starting" };
      const since = all.startedAt(name, node);
      if (since === undefined) return { state: "Stopped", ...(all.hasPanicked(name, node) && { fault: PANICKED }) };
      const startedAt = this.#startTimes.get(since) ?? rfc3339(agent.wallMs() - (agent.time.now - since));
      this.#startTimes.set(since, startedAt);
      return { state: "Running", startedAt, ...(this.#parts.disks.lacksSpace(name, node) && { fault: NO_SPACE }) };
    });
  }

  async start({ name, volumes }: GuestDefinition, { beforeLaunch, isHeld }: StartOptions): Promise<void> {
    await beforeLaunch?.();
    this.#parts.disks.attach(name, volumes);
    this.#parts.disks.open(name, this.#parts.node, volumes);
    this.#parts.disks.observer?.launches?.(name, this.#parts.node);
    return this.#deliver(this.#start(name, isHeld));
  }

  stop({ name }: GuestProcess, options: StopOptions): Promise<void> {
    return this.#deliver(this.#stop(name, options));
  }

  readonly reconcile: NonNullable<GuestDriver["reconcile"]> = async ({ name, volumes, spec }, { grow }) => {
    const writer = this.#parts.disks.writers.get(name);
    const used = writer?.volumes.map(({ volume }) => volume) ?? [];
    for (const ref of volumes) if (used.includes(ref.volume)) await grow(ref);
    const details = { pendingChanges: [], addresses: [] };
    if (writer === undefined || (spec as GuestMachine | undefined)?.hotPlug !== "Enabled") return details;
    const wanted = volumes.map(({ volume }) => volume);
    const attached = [...used, ...writer.idle];
    const add = wanted.filter((volume) => !attached.includes(volume));
    return { ...details, volumes: { attached, add, remove: attached.filter((volume) => !wanted.includes(volume)) } };
  };

  readonly hotPlug: NonNullable<GuestDriver["hotPlug"]> = {
    attach: async ({ name }, { volume, path }) => {
      const { guests, disks, node } = this.#parts;
      if (guests.runsOn(name, node)) disks.plug(name, node, volume, volumeAt(path).storage);
    },
    detach: async ({ name }, volume) => {
      const { guests, disks, node } = this.#parts;
      if (!guests.runsOn(name, node) || guests.hangs(name, node)) return false;
      disks.writers.get(name)?.idle.delete(volume);
      return true;
    },
  };

  async #start(name: string, isHeld = false): Promise<void> {
    const { guests, disks, node, machine, onStarted } = this.#parts;
    await machine.sleep(START_MS);
    const started = disks.canOpen(name, node) && guests.start(name, node);
    if (started === "hangs") {
      const kill = new AbortController();
      this.#hanging.set(name, kill);
      await machine.sleep(START_LIMIT_MS, kill.signal).catch(() => undefined);
      this.#hanging.delete(name);
    }
    if (started !== true) throw new QuorateError("StartFailed", `${name} does not start, as the scenario says`);
    if (isHeld) disks.sync.hold(name, node);
    onStarted(name);
    disks.started(name, node);
    const [since, panicsAfter] = [guests.startedAt(name, node), guests.panicsAfter(name, node)];
    if (panicsAfter === undefined) return;
    void machine.sleep(panicsAfter).then(() => {
      if (guests.startedAt(name, node) === since) guests.panic(name, node);
    });
  }

  async #stop(name: string, { timeoutSeconds, onKill }: StopOptions): Promise<void> {
    const { guests, disks, node, machine } = this.#parts;
    guests.dismiss(name, node);
    this.#hanging.get(name)?.abort();
    if (!guests.runsOn(name, node)) return;
    const since = guests.startedAt(name, node);
    const earliest = machine.time.now + STOP_MS;
    const until = () => earliest + Math.min(guests.stopsAfter(name, node), timeoutSeconds * 1000);
    // Poll, because a forced stop may end the guest earlier, and a repair ends its hang.
    while (machine.time.now < until() && guests.startedAt(name, node) === since) await machine.sleep(STOP_MS);
    if (guests.startedAt(name, node) !== since) return;
    const hangs = guests.hangs(name, node) || disks.sync.isHeld(name, node);
    if (timeoutSeconds === 0 || guests.stopsAfter(name, node) > timeoutSeconds * 1000)
      this.#parts.agent.deliver(() => onKill?.());
    if (disks.isStuck(name, node) || !guests.stop(name, node))
      throw new QuorateError("StopFailed", `${name} does not stop, as the scenario says`);
    if (!hangs) disks.stopped(name, node);
  }

  /** Delivers the result of `work` to the agent, unless the agent has died. */
  #deliver(work: Promise<void>): Promise<void> {
    const { agent } = this.#parts;
    return new Promise((resolve, reject) => {
      work.then(
        () => agent.deliver(resolve),
        (error: unknown) => agent.deliver(() => reject(error)),
      );
    });
  }

  async findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests> {
    if (this.name === "QEMU") return { ask: [], withoutObject: [] };
    const running = this.#running();
    const ask: GuestProcess[] = [];
    for (const guest of guests) {
      const isSuspect = guest.status?.nodeName === node || running.has(guest.metadata.name);
      const process = isSuspect ? guestProcess(guest, namespace) : undefined;
      if (process !== undefined) ask.push(process);
    }
    if (running.size === 0) return { ask, withoutObject: [] };
    const known = new Set(guests.map(({ metadata }) => metadata.name));
    return { ask, withoutObject: [...running].filter((name) => !known.has(name)) };
  }

  async running(): Promise<GuestProcess[]> {
    const { namespace } = this.#parts;
    return [...(this.name === "QEMU" ? [] : this.#running())].map((name) =>
      serviceProcess({ namespace, name }, `${name}.service`),
    );
  }

  #running(): ReadonlySet<string> {
    const { guests, node } = this.#parts;
    return new Set([...guests.runningOn(node), ...guests.heldOn(node).keys()]);
  }
}
