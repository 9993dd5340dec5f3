import type { ClusterContainers, Guest, NodeContainers } from "../../../../crds/index.ts";
import { type Clock, systemClock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import { type Host, programsRevision, readEndNoFollow } from "../../../host/index.ts";
import { KeyedMutex } from "../../../runtime/index.ts";
import type { ConsoleAccess } from "../console-access.ts";
import type {
  CandidateGuests,
  GuestDetails,
  GuestDriver,
  GuestProcess,
  GuestStatus,
  ReconcileOptions,
  StartOptions,
  StopOptions,
  VolumeContent,
} from "../driver.ts";
import { pollUntil, removeIdleShapers } from "../machine/index.ts";
import { guestId } from "../names.ts";
import { HostUnits, UNIT_STATES, type UnitStatus } from "../units.ts";
import { containerConsole } from "./console.ts";
import { Freezer } from "./freezer.ts";
import { LXC_LOG, launchContainer, permitFileOf } from "./launch.ts";
import { lxc, lxcState, lxcVersion } from "./lxc.ts";
import { firstErrors } from "./lxc-log.ts";
import { Reconciler } from "./reconcile.ts";
import { type Container, type ContainerSpec, containerProcess, folderOf, mountPathOf } from "./shape.ts";

const START_WITHIN_MS = 30_000;
const KILL_WITHIN_MS = 10_000;
const ASK_AGAIN_MS = 5_000;
/** Mount points of the cgroup v2 hierarchy, in unified and in hybrid mode. */
const HIERARCHIES = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"];

export interface ContainerOptions {
  readonly host: Host;
  readonly clock?: Clock;
  /** Returns `Cluster.spec.containers`, which permits privileged features. Without it, none is permitted. */
  readonly allowedToContainers?: () => ClusterContainers | undefined;
}

/** Runs each LXC system container as `lxc-start` in a transient systemd unit, so that it outlives the agent. */
export class ContainerDriver implements GuestDriver<ContainerSpec> {
  readonly name = "LXC";
  readonly quiesce: Freezer;
  readonly console: ConsoleAccess;
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #allowed: ContainerOptions["allowedToContainers"];
  readonly #units: HostUnits;
  readonly #reconciler: Reconciler;
  /** One mutex per container, locked while the container starts. */
  readonly #starts = new KeyedMutex();
  #installed: { readonly revision: string; readonly version: string | undefined } | undefined;

  constructor({ host, clock = systemClock, allowedToContainers }: ContainerOptions) {
    this.#host = host;
    this.#clock = clock;
    this.#allowed = allowedToContainers;
    this.#units = new HostUnits(host);
    this.#reconciler = new Reconciler(host, clock);
    this.quiesce = new Freezer(host, clock, (guest) => this.#isGone(guest));
    this.console = containerConsole(host);
  }

  /** The host's LXC version for `ClusterNode.status.containers`. Null without LXC; undefined until detected. */
  get offer(): NodeContainers | null | undefined {
    const { version: lxcVersion } = this.#installed ?? {};
    return this.#installed && (lxcVersion === undefined ? null : { lxcVersion });
  }

  async running(): Promise<GuestProcess[]> {
    return (await this.#units.containers()).map(containerProcess);
  }

  /** Lists this host's running containers, even those whose Guest was recreated as a machine or a service. */
  async findCandidates(guests: readonly Guest[], namespace: string): Promise<CandidateGuests> {
    const running = (await this.running()).filter((guest) => guest.namespace === namespace);
    const known = new Set(guests.map(({ metadata }) => metadata.name));
    return {
      ask: running.filter(({ name }) => known.has(name)),
      withoutObject: running.map(({ name }) => name).filter((name) => !known.has(name)),
    };
  }

  states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    return this.#units.guestStates(guests, (guest, unitStatus) => this.#state(guest, unitStatus));
  }

  async content(guest: Container, volume: string): Promise<VolumeContent | undefined> {
    const { image } = guest.spec;
    return image !== undefined && mountPathOf(guest, volume) === "/" ? { image } : undefined;
  }

  async start(guest: Container, options: StartOptions): Promise<void> {
    await this.#starts.run(guestId(guest), async () => {
      const { active } = await this.#units.status(guest.unit);
      if (active === "active") return;
      if (!(await this.#isGone(guest)))
        throw new QuorateError("Locked", `guest "${guest.name}" has not ended yet on this host`);
      this.#reconciler.forget(guest);
      await launchContainer(this.#host, guest, options, this.#allowed?.());
      await this.#untilRunning(guest, options.signal);
    });
  }

  /** Shuts the container down, and kills it after the timeout. Takes no lock: nothing may block a stop. */
  async stop(guest: GuestProcess, { timeoutSeconds, signal, onKill }: StopOptions): Promise<void> {
    const gone = () => this.#isGone(guest);
    const beganAt = this.#clock.elapsedMs();
    const deadline = beganAt + timeoutSeconds * 1000;
    // Poll quickly at first: most containers exit within seconds, and any delay adds to a relocation's downtime.
    const pauseMs = () => (this.#clock.elapsedMs() - beganAt < ASK_AGAIN_MS ? 25 : 200);
    // Repeat the shutdown request, because an init that is still booting misses the signal.
    while (this.#clock.elapsedMs() < deadline && !(await gone())) {
      await lxc(this.#host, "stop", guest, "--nowait").catch(() => {});
      const withinMs = Math.min(ASK_AGAIN_MS, deadline - this.#clock.elapsedMs());
      if (await pollUntil(this.#clock, gone, withinMs, signal, pauseMs)) return;
    }
    if (await gone()) return;
    onKill?.();
    // lxc-stop also thaws the container and cleans up. It is not awaited, so a hung LXC cannot delay the kill.
    lxc(this.#host, "stop", guest, "--kill").catch(() => {});
    if (await pollUntil(this.#clock, gone, 1_000, signal)) return;
    await this.#units.kill(guest.unit, "SIGKILL");
    if (await pollUntil(this.#clock, gone, KILL_WITHIN_MS, signal)) return;
    throw new QuorateError("StopFailed", `guest "${guest.name}" does not end; a process of it may wait for a disk`);
  }

  async reconcile(guest: Container, options: ReconcileOptions): Promise<GuestDetails> {
    return this.#reconciler.reconcile(guest, options);
  }

  /** Detects the LXC version, and cleans up after stopped containers and interrupted starts. */
  async upkeep(): Promise<void> {
    const revision = await programsRevision(this.#host, "lxc-start");
    if (this.#installed?.revision !== revision) this.#installed = { revision, version: await lxcVersion(this.#host) };
    for (const guest of await this.running())
      if (!this.#starts.isTaken(guestId(guest))) await this.#host.removeFile(permitFileOf(guest));
    await removeIdleShapers(this.#host);
  }

  async #state(guest: GuestProcess, unitStatus: UnitStatus): Promise<GuestStatus> {
    const { active, mainPid: pid, startedAt, result } = unitStatus;
    if (active === "failed" || active === "inactive") {
      if (await this.#hasProcesses(guest)) return { state: "Stopping" };
      return { state: "Stopped", ...(active === "failed" && { message: `LXC ended: ${result}` }) };
    }
    if (active !== "active") return { state: UNIT_STATES[active] };
    if (this.#starts.isTaken(guestId(guest))) return { state: "Starting" };
    return { state: "Running", pid, ...(startedAt === undefined ? {} : { startedAt }) };
  }

  async #isGone(guest: GuestProcess): Promise<boolean> {
    return (await this.#state(guest, await this.#units.status(guest.unit))).state === "Stopped";
  }

  /** Whether the container's cgroup has processes. Even a failed systemd unit may have some, blocked in the kernel. */
  async #hasProcesses({ unit }: GuestProcess): Promise<boolean> {
    for (const hierarchy of HIERARCHIES) {
      const file = `${hierarchy}/quorate.slice/quorate-guests.slice/${unit}/cgroup.events`;
      if (/^populated 1$/m.test(String(await this.#host.readFile(file).catch(() => "")))) return true;
    }
    return false;
  }

  async #untilRunning(guest: Container, signal: AbortSignal | undefined): Promise<void> {
    const runs = async () => {
      if ((await lxcState(this.#host, guest).catch(() => "")) === "RUNNING") return true;
      const { active, result } = await this.#units.status(guest.unit);
      if (active !== "failed" && active !== "inactive") return false;
      throw new QuorateError(
        "StartFailed",
        `guest "${guest.name}": LXC ended at once (${result})${await this.#lastOutput(guest)}`,
      );
    };
    if (await pollUntil(this.#clock, runs, START_WITHIN_MS, signal)) return;
    await this.stop(guest, { timeoutSeconds: 0 });
    throw new QuorateError(
      "StartFailed",
      `guest "${guest.name}" did not run ${START_WITHIN_MS / 1000} s after its start${await this.#lastOutput(guest)}`,
    );
  }

  async #lastOutput(guest: Container): Promise<string> {
    const log = await readEndNoFollow(this.#host.path(folderOf(guest)), LXC_LOG, 16_384).catch(() => undefined);
    const errors = firstErrors(String(log ?? ""));
    return errors && `: ${errors}`;
  }
}
