/** Polls which guests run on this host, for the LRM and the node's Lease, and kills hung ones. */

import { type Guest, type GuestState, type RunningGuests, STABLE_AFTER_MS } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { hostClock } from "../../../lib/remote-clock.ts";
import type { NodeContext } from "../../context.ts";
import { sharedCall } from "../../runtime/index.ts";
import { guestProcess } from "./definition.ts";
import type { GuestStatus as DriverStatus, GuestFault } from "./driver.ts";
import type { Guests } from "./guests.ts";
import { Hangs } from "./hangs.ts";
import { CRASH_LOOP, UNIT_FAILED } from "./unit-faults.ts";

export interface GuestPollOptions extends Pick<NodeContext, "node" | "namespace" | "clock" | "log"> {
  readonly drivers: Guests;
  readonly guests: () => readonly Guest[];
  /** Called when a guest on this host appears, disappears or changes state. */
  readonly onChange: () => void;
  /**
   * `has`: whether the guest is in a live migration to or from this host, which has reserved its next run number.
   * `isUnsettled`: whether the guest may be running on the migration's other host.
   */
  readonly migrations: { has(guest: string): boolean; isUnsettled(guest: string): boolean };
  /** The agent kills a guest that hangs for too long, unless this returns a reason not to. */
  readonly whySpared: (guest: Guest) => string | undefined;
}

/** How long a poll of the host's guests stays valid. After that, their states count as unknown. */
export const FRESH_MS = 5_000;
/** A guest that stays paused for longer than this is reported as faulty. Pauses for snapshots are shorter. */
const PAUSED_MS = 30_000;
const PAUSED: GuestFault = {
  reason: "Paused",
  message: "it was paused, or has suspended itself; resume it, or stop and start it",
};

export class GuestPoll {
  readonly #options: GuestPollOptions;
  #states = new Map<string, GuestState>();
  #statuses = new Map<string, DriverStatus>();
  #pausedAt = new Map<string, number>();
  #startedAt = new Map<string, string>();
  #askedAt = Number.NEGATIVE_INFINITY;
  /** Guests that are being started. The first poll after the start attempt's end (`endedAt`) removes an entry. */
  readonly #expected = new Map<string, { since: string; endedAt?: number }>();
  /** Guests whose run number was raised before their start. It must not be raised again when their process appears. */
  protected readonly intended = new Set<string>();
  protected readonly hangs = new Hangs();
  readonly #killing = new Set<string>();
  readonly #observe = sharedCall(() => this.#poll());

  constructor(options: GuestPollOptions) {
    this.#options = options;
  }

  /** Whether the guest runs here; "unknown" if no recent poll of the host has succeeded. */
  running(guest: string, isFresh = this.isFresh()): boolean | "unknown" {
    if (!isFresh) return "unknown";
    const state = this.#states.get(guest);
    if (state === "Unknown") return "unknown";
    return state !== undefined && state !== "Stopped";
  }

  /** Whether the guest is paused until its synchronous copy is in sync. */
  isHeld(guest: string): boolean {
    return this.#statuses.get(guest)?.fault?.reason === "WaitingForCopy";
  }

  /** How the guest's last start went: its failure, or `isStable` after `STABLE_AFTER_MS`. Empty during a start. */
  lastRun(guest: string, isFresh = this.isFresh()): { failure?: string; isStable?: boolean } {
    const reported = isFresh && !this.#expected.has(guest) ? this.#statuses.get(guest) : undefined;
    if (reported === undefined) return {};
    const { state, fault, startedAt } = reported;
    if (fault !== undefined && (state === "Stopped" || fault.reason === CRASH_LOOP || fault.reason === UNIT_FAILED))
      return { failure: `${fault.reason}: ${fault.message}`.slice(0, 1000) };
    const ranMs =
      state === "Running" && startedAt ? hostClock(this.#options.clock).wallMs() - Date.parse(startedAt) : 0;
    return ranMs >= STABLE_AFTER_MS ? { isStable: true } : {};
  }

  /** Whether a recent poll of the host succeeded. Costs a system call, so call it once for many guests. */
  isFresh(): boolean {
    return this.#options.clock.elapsedMs() - this.#askedAt <= FRESH_MS;
  }

  /**
   * The guests to list as running in this node's Lease. The list must never omit a running guest, so it has all that
   * the last poll of the drivers found, however long ago, and all whose start began since.
   */
  listed(): RunningGuests {
    const listed = new Map(this.here().map((name) => [name, this.#startedAt.get(name) ?? ""]));
    for (const [name, { since }] of this.#expected) if (!listed.has(name)) listed.set(name, since);
    return listed;
  }

  /** Adds a guest that is about to start to the running guests that this node's Lease lists. */
  expect(guest: string): void {
    this.hangs.forget(guest);
    this.#expected.set(guest, { since: rfc3339(this.#options.clock.wallMs()) });
  }

  /** Records the end of a guest's start attempt. The guest counts as running until the next poll finds its state. */
  settled(guest: string): void {
    const expected = this.#expected.get(guest);
    if (expected !== undefined) this.#expected.set(guest, { ...expected, endedAt: this.#options.clock.elapsedMs() });
  }

  /** Guests of this cluster that have a process on this host. */
  here(): string[] {
    return [...this.#states].filter(([, state]) => state !== "Stopped").map(([name]) => name);
  }

  /** Whether the guest runs, and is not being started. */
  protected isSettled(name: string): boolean {
    return this.#states.get(name) === "Running" && !this.#expected.has(name);
  }

  protected stateOf(name: string): GuestState | undefined {
    return this.#states.get(name);
  }

  /** The guest's last polled status, and a fault (`pause`) if it has been paused for longer than `PAUSED_MS`. */
  protected polled(name: string): { status: DriverStatus | undefined; pause: GuestFault | undefined } {
    const isPaused = this.#askedAt - (this.#pausedAt.get(name) ?? Infinity) > PAUSED_MS;
    return { status: this.#statuses.get(name), pause: isPaused ? PAUSED : undefined };
  }

  /** Polls the states of the host's guests. A call during a poll waits for the next poll, to get a current result. */
  observe(): Promise<void> {
    return this.#observe();
  }

  async #poll(): Promise<void> {
    const { clock, drivers, namespace, guests, onChange } = this.#options;
    const askedAt = clock.elapsedMs();
    const states = new Map<string, GuestState>();
    const started = new Map<string, string>();
    const reported = this.#killHung(await drivers.here(guests(), namespace, this.#options.node), askedAt);
    const pausedAt = new Map<string, number>();
    for (const [name, { state, startedAt }] of reported) {
      if (state === "Paused") pausedAt.set(name, this.#pausedAt.get(name) ?? askedAt);
      states.set(name, state === "Paused" ? "Running" : state);
      if (startedAt !== undefined) started.set(name, startedAt);
    }
    const before = [...this.#states].join();
    this.#states = states;
    this.#startedAt = started;
    this.#statuses = reported;
    this.#pausedAt = pausedAt;
    this.#askedAt = askedAt;
    for (const [name, { endedAt }] of this.#expected)
      if (endedAt !== undefined && endedAt <= askedAt) this.#expected.delete(name);
    const listed = this.listed();
    for (const name of this.intended) if (!listed.has(name)) this.intended.delete(name);
    if ([...states].join() !== before) onChange();
  }

  /** Kills guests that have hung for too long, in the background. @returns the states, with their faults added */
  #killHung(reported: ReadonlyMap<string, DriverStatus>, now: number): Map<string, DriverStatus> {
    const { guests, node, namespace, drivers, log, migrations, whySpared } = this.#options;
    const own = (name: string) =>
      guests().find((each) => each.metadata.name === name && each.status?.nodeName === node);
    const { states, overdue } = this.hangs.observe(reported, now, (name) => {
      const guest = own(name);
      const spared = guest === undefined ? "it belongs to another node" : whySpared(guest);
      return { spared, isMigrating: migrations.has(name) };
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
    // Report a killed guest as Stopping until its driver has cleaned up. If the guest were restarted earlier, that
    // cleanup would remove the new process's tap devices and TPM.
    for (const name of this.#killing)
      if (states.get(name)?.state === "Stopped") states.set(name, { state: "Stopping" });
    return states;
  }
}
