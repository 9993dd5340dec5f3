import {
  conditionOf,
  currentRun,
  type Finding,
  findCondition,
  GUESTS,
  type Guest,
  type GuestState,
  type GuestStatus,
  type GuestVolumeStatus,
  NODE_CHANGED,
  NOT_CONFIRMED,
  type RunningGuests,
  STABLE_AFTER_MS,
  volumesOf,
} from "../../crds/index.ts";
import { isEarlierVersion, type KubeClient, rfc3339 } from "../../kube/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { KeyedMutex, patchStatus, sharedCall, writeStatus } from "../runtime/index.ts";
import { beginsHalt, guestFindings, newFault } from "./conditions.ts";
import { guestProcess } from "./definition.ts";
import type { GuestStatus as DriverStatus, GuestFault } from "./driver.ts";
import type { Guests } from "./guests.ts";
import { Hangs } from "./hangs.ts";
import type { GuestHealth } from "./health.ts";
import type { HostMemory } from "./memory.ts";
import { PendingStarts } from "./pending-starts.ts";
import { StartRefused } from "./start-refused.ts";
import { CRASH_LOOP } from "./unit-faults.ts";

export interface GuestWatchOptions {
  readonly node: string;
  readonly namespace: string;
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly drivers: Guests;
  readonly memory: HostMemory;
  readonly health?: Pick<GuestHealth, "of" | "startEnded" | "startProblem">;
  readonly guests: () => readonly Guest[];
  /** When this node's Lease was last renewed, on the clock's elapsedMs. Undefined while it is not held. */
  readonly renewedAt: () => number | undefined;
  /** A guest appeared on this host, or went. */
  readonly onChange: () => void;
  /** The highest run that a disk of the guest records on this host [0]. */
  readonly runOnDisks?: (guest: Guest) => number;
  /**
   * A live migration has set the guest's next run aside, so none is counted here. While it is unsettled, the process
   * here says nothing.
   */
  readonly migrations?: { has(guest: string): boolean; isUnsettled(guest: string): boolean };
  /** Why a guest is not killed when it hangs [all of this node are]. */
  readonly whySpared?: (guest: Guest) => string | undefined;
  /** HA is about to start the guest, or keeps it running [no]. */
  readonly isToStart?: (guest: string) => boolean;
  /** Its part of the status. */
  readonly moveReports?: { of(guest: Guest): Pick<GuestStatus, "volumeMoves"> & { readonly findings: Finding[] } };
  /** A guest has a fault that it did not have before. */
  readonly onFault?: (guest: Guest, fault: GuestFault) => void;
}

/** An answer that is older than this does not count. */
const FRESH_MS = 5_000;
/** After this time the caches contain what this agent wrote. A difference then has another reason. */
const OWN_WRITE_MS = 60_000;
/** No snapshot pauses a guest for this long. */
const PAUSED_MS = 30_000;
const PAUSED: GuestFault = {
  reason: "Paused",
  message: "it was paused, or has suspended itself; resume it, or stop and start it",
};

/** Watches which guests run on this host. The LRM uses this, and Guest.status shows it. */
export class GuestWatch {
  readonly #options: GuestWatchOptions;
  #states = new Map<string, GuestState>();
  #told = new Map<string, DriverStatus>();
  #pausedAt = new Map<string, number>();
  #startedAt = new Map<string, string>();
  #askedAt = Number.NEGATIVE_INFINITY;
  #written = new Map<string, string>();
  /**
   * Guests that are being started, and since when. `endedAt`: the start is over, and the next answer of the host
   * decides.
   */
  readonly #expected = new Map<string, { since: string; endedAt?: number }>();
  /** Guests whose next process belongs to the run that `intend` has begun. */
  readonly #intended = new Set<string>();
  /** The Guests as this agent wrote them last. */
  readonly #own = new Map<string, { guest: Guest; at: number }>();
  readonly #hangs = new Hangs();
  readonly #killing = new Set<string>();
  readonly #pending = new PendingStarts();
  readonly #reporting = new KeyedMutex();
  readonly #observe = sharedCall(() => this.#ask());

  constructor(options: GuestWatchOptions) {
    this.#options = options;
  }

  /** Whether the guest runs here; "unknown" when the host did not answer lately. */
  running(guest: string, isFresh = this.isFresh()): boolean | "unknown" {
    if (!isFresh) return "unknown";
    const state = this.#states.get(guest);
    if (state === "Unknown") return "unknown";
    return state !== undefined && state !== "Stopped";
  }

  /** For the failure policy of HA. Empty around a start, when the host's last answer may be about the run before. */
  lastRun(guest: string, isFresh = this.isFresh()): { failure?: string; isStable?: boolean } {
    const told = isFresh && !this.#expected.has(guest) ? this.#told.get(guest) : undefined;
    if (told === undefined) return {};
    const { state, fault, startedAt } = told;
    if (fault !== undefined && (state === "Stopped" || fault.reason === CRASH_LOOP))
      return { failure: `${fault.reason}: ${fault.message}`.slice(0, 1000) };
    const ranMs = state === "Running" && startedAt ? this.#options.clock.wallMs() - Date.parse(startedAt) : 0;
    return ranMs >= STABLE_AFTER_MS ? { isStable: true } : {};
  }

  /** Whether the host has answered lately. Reading the clock is a system call, so ask once for many guests. */
  isFresh(): boolean {
    return this.#options.clock.elapsedMs() - this.#askedAt <= FRESH_MS;
  }

  /**
   * The running guests for this node's Lease: those in the host's last answer, however old, and those that were started
   * since. So no running guest is missing.
   */
  listed(): RunningGuests {
    const listed = new Map(this.here().map((name) => [name, this.#startedAt.get(name) ?? ""]));
    for (const [name, { since }] of this.#expected) if (!listed.has(name)) listed.set(name, since);
    return listed;
  }

  /** The guest is about to be started: it is listed from now on. */
  expect(guest: string): void {
    this.#hangs.forget(guest);
    this.#expected.set(guest, { since: rfc3339(this.#options.clock.wallMs()) });
  }

  /** The start is over. The guest stays listed until the next answer of the host. */
  settled(guest: string): void {
    const expected = this.#expected.get(guest);
    if (expected !== undefined) this.#expected.set(guest, { ...expected, endedAt: this.#options.clock.elapsedMs() });
  }

  /**
   * Returns the Guest as this agent wrote it last, if that is newer than the given one. The caches get it a moment
   * later.
   */
  latest(guest: Guest): Guest {
    const own = this.#own.get(guest.metadata.name);
    if (own === undefined || own.guest.metadata.uid !== guest.metadata.uid) return guest;
    const isNewer = isEarlierVersion(guest.metadata.resourceVersion, own.guest.metadata.resourceVersion);
    return isNewer && this.#options.clock.elapsedMs() - own.at <= OWN_WRITE_MS ? own.guest : guest;
  }

  /**
   * Writes before a start that the guest runs here from now on, and with which volumes. Fails if the Guest object has
   * been replaced.
   * @returns the number of the run that begins; undefined for a guest without volumes
   * @throws StartRefused IntentNotWritten
   */
  async intend(guest: Guest): Promise<number | undefined> {
    const { node, clock, memory } = this.#options;
    const { name } = guest.metadata;
    const wall = rfc3339(clock.wallMs());
    try {
      const status: GuestStatus = {
        ...(await this.#status(guest, this.#states.get(name), wall)),
        lastNodeName: node,
        startTime: wall,
        ...((volumesOf(guest).length > 0 || guest.status?.reservedRun !== undefined) && {
          run: { number: this.#nextRun(guest), startTime: wall },
        }),
        ...volumesAtStart(await memory.complete(guest, false)),
      };
      await this.#write(guest, status, { resourceVersion: guest.metadata.resourceVersion });
      this.#intended.add(name);
      await memory.keep({ ...guest, status: { ...guest.status, ...status } }, { isStart: true });
      return status.run?.number;
    } catch (error) {
      const { message } = classify(error);
      throw new StartRefused("IntentNotWritten", `Guest "${name}": its start can't be recorded: ${message}`, {
        cause: error,
      });
    }
  }

  /**
   * The guest may come to run here without a start. Then this host's record of its volumes counts, so that must not be
   * of an earlier run.
   */
  mayArrive(guest: Guest): Promise<void> {
    return this.#options.memory.update(guest);
  }

  /**
   * Writes that the newest data of a stopped guest are on this node. Fails if the Guest has changed.
   * @param changes its disks are about to be changed, so that its copies are no longer current
   * @returns the number of its run
   */
  async holds(guest: Guest, changes: boolean): Promise<number | undefined> {
    const { node, clock } = this.#options;
    const before = await this.#status(guest, "Stopped", rfc3339(clock.wallMs()));
    const run = changes ? { run: runOf(this.#nextRun(guest), before.startTime) } : {};
    const status = { ...before, lastNodeName: node, ...run };
    await this.#write(guest, status, { resourceVersion: guest.metadata.resourceVersion });
    return status.run?.number;
  }

  #nextRun(guest: Guest): number {
    const { name } = guest.metadata;
    if (this.#options.migrations?.has(name))
      throw new QuorateError("Locked", `Guest "${name}" is in a live migration; try again when that has ended`);
    const { run, reservedRun = 0 } = guest.status ?? {};
    return Math.max(run?.number ?? 0, reservedRun, this.#options.runOnDisks?.(guest) ?? 0) + 1;
  }

  /**
   * A guest gets a new run if nobody has counted its last start: by hand, by an earlier release, or in a status that
   * was lost.
   */
  #run(guest: Guest, running: boolean, startedAt: string | undefined): Pick<GuestStatus, "run"> {
    const { node, runOnDisks } = this.#options;
    const { run, lastNodeName, startTime, state, volumes = [] } = guest.status ?? {};
    const isCounted = volumes.length > 0 && !this.#options.migrations?.has(guest.metadata.name);
    if (!isCounted || (!running && lastNodeName !== node)) return run === undefined ? {} : { run };
    const onDisks = runOnDisks?.(guest) ?? 0;
    // The status is from a backup. A new run would outrank newer disks on another node.
    if (!running && run !== undefined && onDisks > run.number) return { run };
    const number = currentRun(guest) ?? 0;
    const hasBegun = state === "Stopped" || (state !== "Running" && startedAt !== startTime);
    const isUncounted = running && hasBegun && !this.#intended.has(guest.metadata.name);
    const isValid = number > 0 && number >= onDisks && lastNodeName === node && !isUncounted;
    return { run: runOf(isValid ? number : this.#nextRun(guest), startedAt ?? startTime) };
  }

  /** Guests of this cluster that have a process on this host. */
  here(): string[] {
    return [...this.#states].filter(([, state]) => state !== "Stopped").map(([name]) => name);
  }

  /** The guests of this node that have a process, and are not being started. */
  settledHere(): Guest[] {
    const { guests, node } = this.#options;
    const runs = (name: string) => this.#states.get(name) === "Running" && !this.#expected.has(name);
    return guests()
      .filter(({ metadata, status }) => status?.nodeName === node && runs(metadata.name))
      .map((guest) => this.latest(guest));
  }

  /** The result is never older than the call. Calls during a running query share the next one. */
  observe(): Promise<void> {
    return this.#observe();
  }

  async #ask(): Promise<void> {
    const { clock, drivers, namespace, guests, onChange } = this.#options;
    const askedAt = clock.elapsedMs();
    const states = new Map<string, GuestState>();
    const started = new Map<string, string>();
    const told = this.#killHung(await drivers.here(guests(), namespace, this.#options.node), askedAt);
    const pausedAt = new Map<string, number>();
    for (const [name, { state, startedAt }] of told) {
      if (state === "Paused") pausedAt.set(name, this.#pausedAt.get(name) ?? askedAt);
      states.set(name, state === "Paused" ? "Running" : state);
      if (startedAt !== undefined) started.set(name, startedAt);
    }
    const before = [...this.#states].join();
    this.#states = states;
    this.#startedAt = started;
    this.#told = told;
    this.#pausedAt = pausedAt;
    this.#askedAt = askedAt;
    for (const [name, { endedAt }] of this.#expected)
      if (endedAt !== undefined && endedAt <= askedAt) this.#expected.delete(name);
    const listed = this.listed();
    for (const name of this.#intended) if (!listed.has(name)) this.#intended.delete(name);
    if ([...states].join() !== before) onChange();
  }

  /** Does not wait for the kills. @returns the states with the faults of hung guests */
  #killHung(told: ReadonlyMap<string, DriverStatus>, now: number): Map<string, DriverStatus> {
    const { guests, node, namespace, drivers, log, migrations, whySpared } = this.#options;
    const own = (name: string) =>
      guests().find((each) => each.metadata.name === name && each.status?.nodeName === node);
    const { states, overdue } = this.#hangs.observe(told, now, (name) => {
      const guest = own(name);
      const spared = guest === undefined ? "it belongs to another node" : whySpared?.(guest);
      return { spared, isMigrating: migrations?.has(name) === true };
    });
    for (const name of overdue) {
      const guest = own(name);
      const process = guest && guestProcess(guest, namespace);
      if (process === undefined || this.#killing.has(name)) continue;
      log.warn({ guest: name }, "its QEMU hangs, and is killed");
      this.#killing.add(name);
      drivers
        .stop(process, { timeoutSeconds: 0 })
        .catch((error: unknown) => log.warn({ guest: name }, `not killed: ${classify(error).message}`))
        .finally(() => this.#killing.delete(name));
    }
    // A stop takes no lock, so its cleanup would remove the network and the TPM of a machine that is started meanwhile.
    for (const name of this.#killing)
      if (states.get(name)?.state === "Stopped") states.set(name, { state: "Stopping" });
    return states;
  }

  /**
   * Writes Guest.status of the guests that this node owns, where it changed. If the API server is slow, the host's
   * answer may become too old on the way. Then the rest waits for the next answer: the host did say what runs, so
   * nothing is shown as unknown.
   */
  async report(): Promise<void> {
    const { guests, node, clock } = this.#options;
    const isAnswered = this.isFresh();
    const now = clock.elapsedMs();
    for (const [name, { at }] of this.#own) if (now - at > OWN_WRITE_MS) this.#own.delete(name);
    for (const cached of guests()) {
      const { name } = cached.metadata;
      if (this.latest(cached).status?.nodeName === node) {
        if (isAnswered && !this.isFresh()) return;
        await this.#reporting.run(name, () => this.#report(this.latest(cached)));
        continue;
      }
      this.#written.delete(name);
      this.#pending.forget(name);
      this.#hangs.forget(name);
      this.#options.health?.startEnded(name);
    }
  }

  /**
   * Reports one guest at once. After a start, that precedes the command's result, so the CRM records both in one write.
   */
  async reportNow(name: string): Promise<void> {
    const { guests, node } = this.#options;
    await this.observe();
    await this.#reporting.run(name, async () => {
      const cached = guests().find(({ metadata }) => metadata.name === name);
      const guest = cached && this.latest(cached);
      if (guest?.status?.nodeName === node) await this.#report(guest);
    });
  }

  async #report(guest: Guest): Promise<void> {
    const { clock, log, migrations, isToStart } = this.#options;
    const { name } = guest.metadata;
    if (migrations?.isUnsettled(name)) return;
    const status = await this.#status(guest, this.#states.get(name), rfc3339(clock.wallMs()));
    const text = JSON.stringify(status);
    // A withdrawn condition gets another transition time in each report.
    const comparable = findCondition(guest, "Ready")?.reason === NOT_CONFIRMED ? withoutTransitionTimes : String;
    const isWritten = comparable(this.#written.get(name)) === comparable(text) && guest.status?.state !== undefined;
    if (isWritten && !this.#wasWithdrawn(guest)) return;
    if (isToStart?.(name) && this.#pending.defers(guest, status, clock.elapsedMs())) return;
    try {
      // A run is counted once, whoever else writes the Guest meanwhile.
      const isCounted = status.run?.number !== guest.status?.run?.number;
      await this.#write(guest, status, isCounted ? { resourceVersion: guest.metadata.resourceVersion } : {});
      this.#written.set(name, text);
      this.#pending.forget(name);
      const fault = newFault(guest, status);
      if (fault !== undefined) this.#options.onFault?.(guest, fault);
    } catch (error) {
      log.warn({ guest: name, reason: classify(error).reason }, `Guest.status not written: ${classify(error).message}`);
    }
  }

  /**
   * The controllers took this host for lost, or rebound the guest, and withdrew what this agent had written. It is
   * written again when they hear the agent. Before that they would withdraw it again.
   */
  #wasWithdrawn(guest: Guest): boolean {
    const renewedAt = this.#options.renewedAt() ?? Number.NEGATIVE_INFINITY;
    const isHeard = () => this.#options.clock.elapsedMs() - renewedAt < FRESH_MS;
    const { reason } = findCondition(guest, "Ready") ?? {};
    return reason === NODE_CHANGED || (reason === NOT_CONFIRMED && isHeard());
  }

  async #status(guest: Guest, seen: GuestState | undefined, wall: string): Promise<GuestStatus> {
    const { node, drivers, health } = this.#options;
    const { name, generation = 0 } = guest.metadata;
    const isFresh = this.isFresh();
    const state = isFresh ? (seen ?? "Stopped") : "Unknown";
    const running = state === "Running";
    const startedAt = (running ? this.#startedAt.get(name) : undefined) ?? guest.status?.startTime;
    const told = isFresh ? this.#told.get(name) : undefined;
    const isPaused = this.#askedAt - (this.#pausedAt.get(name) ?? Infinity) > PAUSED_MS;
    const facts = {
      node,
      state,
      message: told?.message,
      fault: told?.fault ?? (running && isPaused ? PAUSED : undefined),
      conflict: drivers.conflict(guest),
      startProblem: health?.startProblem(name),
      ...(running ? health?.of(guest) : {}),
    };
    // Each node writes as another field manager, so what an earlier one wrote goes only when it is written over.
    const known = facts.details?.addresses ?? (state === "Stopped" ? [] : (guest.status?.addresses ?? []));
    const addresses = known.length > 0 || guest.status?.addresses !== undefined ? { addresses: [...known] } : {};
    // A volume that was added to the spec is not among them until it has a disk.
    const complete = await this.#options.memory.complete(guest, running);
    const { volumes = [], hardware } = complete.status ?? {};
    const { findings = [], ...moves } = this.#options.moveReports?.of(complete) ?? {};
    return {
      observedGeneration: generation,
      kind: guest.spec.machine !== undefined ? "Machine" : guest.spec.container !== undefined ? "Container" : "Service",
      state,
      // Where the guest runs, or ran last. That node's disks hold the newest data.
      lastNodeName: running ? this.#options.node : (guest.status?.lastNodeName ?? this.#options.node),
      // The start time of that run. A node that takes the guest over sees from it whether the guest ran elsewhere in
      // the meantime.
      ...(startedAt === undefined ? {} : { startTime: startedAt }),
      ...this.#run(guest, running, startedAt),
      ...(volumes.length === 0 ? {} : { volumes }),
      ...(hardware === undefined ? {} : { hardware }),
      ...addresses,
      ...moves,
      conditions: [...guestFindings(guest, facts), ...findings].map((each) =>
        conditionOf(each, beginsHalt(guest, state, each) ? [] : guest.status?.conditions, generation, wall),
      ),
    };
  }

  async #write(guest: Guest, status: GuestStatus, only: { resourceVersion?: string | undefined } = {}): Promise<void> {
    const { clock } = this.#options;
    const written = await writeStatus(this.#options, GUESTS, guest, status, only);
    this.#own.set(guest.metadata.name, { guest: written, at: clock.elapsedMs() });
    // Only a patch removes a field that the manager of another node has written too.
    const isStale = ({ name, lastNodeName }: GuestVolumeStatus) =>
      lastNodeName === undefined &&
      volumesOf(written).some((volume) => volume.name === name) &&
      written.status?.volumes?.some((volume) => volume.name === name && volume.lastNodeName !== undefined);
    if (status.volumes?.some(isStale))
      await patchStatus(this.#options, GUESTS, written, { volumes: status.volumes }, written.metadata);
  }
}

function withoutTransitionTimes(json = ""): string {
  return json.replaceAll(/"lastTransitionTime":"[^"]*"/g, "");
}

function runOf(number: number, startTime: string | undefined): NonNullable<GuestStatus["run"]> {
  return { number, ...(startTime !== undefined && { startTime }) };
}

/**
 * The guest has disks for all volumes of its spec now. So none is ever made a second time. A volume that was taken out
 * of the spec stays in the status, because its disk stays, too. Its newest data are where the guest ran with it.
 */
function volumesAtStart(guest: Guest): Pick<GuestStatus, "volumes"> {
  const { volumes: known = [], lastNodeName } = guest.status ?? {};
  const given = volumesOf(guest).map(({ name, storageName, size }): GuestVolumeStatus => {
    const { lastNodeName: _, ...before } = known.find((volume) => volume.name === name) ?? { name };
    // Left out, the value of another node's field manager would stay.
    return {
      storageName,
      size,
      ...before,
      ...(before.unused && { unused: false }),
      ...(before.detached && { detached: false }),
    };
  });
  const others = known
    .filter(({ name }) => !given.some((volume) => volume.name === name))
    .map((volume) => ({ ...(lastNodeName === undefined || volume.unused ? {} : { lastNodeName }), ...volume }));
  const volumes = [...given, ...others];
  return volumes.length === 0 ? {} : { volumes };
}
