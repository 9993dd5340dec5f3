/**
 * A host in the simplified simulator that runs the HA conformance scenarios. Its agent calls the LRM's real decision
 * function, `lrmStep`, and performs the requested actions instantly, until there are no more.
 */

import {
  initialLrmState,
  type LrmEffect,
  type LrmEvent,
  type LrmGuestView,
  type LrmState,
  type LrmView,
  type LrmWork,
  lrmStep,
  requestShutdown,
  type ShutdownKind,
} from "../agent/ha/lrm/step/index.ts";
import type { GuestRecord } from "../controllers/ha/step/index.ts";
import type { Guests } from "./guests.ts";
import type { Recorder } from "./recorder.ts";
import { REFERENCE_LRM_POLICY } from "./reference-policy.ts";
import type { SharedObjects } from "./shared-objects.ts";

export const LEASE_SECONDS = 120;
export const WATCHDOG_SECONDS = 60;
const PARAMETERS = {
  policy: REFERENCE_LRM_POLICY,
  maxWorkers: Number.POSITIVE_INFINITY,
  maxMoves: Number.POSITIVE_INFINITY,
  roundLength: 0,
  idleRounds: 60,
  watchdogPatience: 0,
} as const;

export interface World {
  readonly objects: SharedObjects;
  readonly guests: Guests;
  readonly recorder: Recorder;
  /** The current time, in virtual seconds. */
  now: number;
  quorate(): boolean;
}

export class ReferenceHost {
  readonly name: string;
  readonly #world: World;
  power = false;
  network = false;
  boot = 0;
  agent: LrmState | undefined;
  /** When the host's agent and its leading CRM (`coordinator`) each last petted the watchdog, in virtual seconds. */
  readonly watchdogs: { agent: number | undefined; coordinator: number | undefined } = {
    agent: undefined,
    coordinator: undefined,
  };
  shutdown: ShutdownKind | undefined;
  storeFault = false;
  skipAgentRounds = 0;
  #work: Record<string, LrmWork> = {};

  constructor(name: string, world: World) {
    this.name = name;
    this.#world = world;
  }

  get online(): boolean {
    return this.power && this.network && this.#world.quorate();
  }

  startAgent(): void {
    this.agent = initialLrmState();
    this.boot += 1;
    this.#work = {};
    this.#event("role", "role.state", { from: "startup", to: "idle" });
  }

  loseAgent(): void {
    if (this.agent) this.#event("role", "role.killed", {});
    this.agent = undefined;
  }

  /** Requests a shutdown. The agent plans it immediately, and executes it in its next loop iteration. */
  ask(kind: ShutdownKind): void {
    this.shutdown = kind;
    if (!this.agent || !this.power) return;
    const result = requestShutdown(this.agent, this.#view(false), this.#world.now * 1000, PARAMETERS);
    this.agent = result.state;
    this.#world.recorder.addStepEvents(this.#world.now, "agent", this.name, result.events);
    for (const effect of result.effects) this.#apply(effect);
  }

  /** Runs one iteration of the agent's main loop. @returns whether it exited */
  step(): boolean {
    if (!this.agent) return false;
    if (this.storeFault) {
      const lease = this.#world.objects.lease(this.name);
      if (lease.holder === "agent" && this.online) {
        lease.renewedAt = this.#world.now * 1000;
        if (this.watchdogs.agent !== undefined) this.watchdogs.agent = this.#world.now;
      }
      return false;
    }
    let sameRound = false;
    for (;;) {
      const result = lrmStep(this.agent, this.#view(sameRound), this.#world.now * 1000, PARAMETERS);
      this.agent = result.state;
      this.#world.recorder.addStepEvents(this.#world.now, "agent", this.name, this.#referenceEvents(result.events));
      let again = false;
      for (const effect of result.effects) if (this.#apply(effect)) again = true;
      if (this.agent.exited) return true;
      if (!again) return false;
      sameRound = true;
    }
  }

  watchdogExpired(now: number): boolean {
    const { agent, coordinator } = this.watchdogs;
    return (
      (agent !== undefined && now - agent > WATCHDOG_SECONDS) ||
      (coordinator !== undefined && now - coordinator > WATCHDOG_SECONDS)
    );
  }

  /** Performs an action that the LRM requested. @returns whether the LRM must run again to see the result */
  #apply(effect: LrmEffect): boolean {
    const { objects, now } = this.#world;
    const lease = objects.lease(this.name);
    switch (effect.type) {
      case "acquireLease":
        // The conformance scenarios expect that an agent does not reacquire its lease while its node is being fenced.
        if (!this.online || objects.crm?.nodes[this.name]?.state === "Fence") return false;
        Object.assign(lease, { holder: "agent", boot: this.boot, epoch: lease.epoch + 1, renewedAt: now * 1000 });
        this.#event("role", "lease.taken", { lease: "agent", node: this.name });
        return true;
      case "renewLease":
        lease.renewedAt = now * 1000;
        if (this.watchdogs.agent !== undefined) this.watchdogs.agent = now;
        return false;
      case "armWatchdog":
        this.watchdogs.agent = now;
        return true;
      case "disarmWatchdog":
        this.watchdogs.agent = undefined;
        return false;
      case "releaseLease":
        lease.holder = "none";
        return false;
      case "setMode":
        if (this.online) objects.agent(this.name).mode = effect.mode;
        return false;
      case "report":
        if (this.online)
          objects.agent(this.name).results.set(effect.guest, {
            uid: effect.uid,
            outcome: effect.outcome,
            nodeName: this.name,
            armed: effect.armed,
          });
        return false;
      case "forgetWork":
        delete this.#work[effect.guest];
        return false;
      case "start":
        this.#work[effect.guest] = {
          uid: effect.uid,
          action: "start",
          outcome:
            this.#refusesLocked(effect.guest, "start") || this.#world.guests.start(effect.guest, this.name) !== true
              ? "Failed"
              : "Ok",
        };
        return true;
      case "stop":
        this.#work[effect.guest] = {
          uid: effect.uid,
          action: "stop",
          outcome:
            this.#refusesLocked(effect.guest, "stop") || !this.#world.guests.stop(effect.guest, this.name)
              ? "Failed"
              : "Ok",
        };
        return true;
      case "move":
        this.#work[effect.guest] = {
          uid: effect.uid,
          action: "move",
          mode: effect.mode,
          outcome: this.#move(effect.guest, effect.target, effect.mode) ? "Ok" : "Failed",
        };
        return true;
      default:
        return false;
    }
  }

  #move(id: string, target: string, mode: "live" | "restart"): boolean {
    const { guests, objects } = this.#world;
    if (this.#refusesLocked(id, "migrate") || !guests.move(id, this.name)) return false;
    if (mode === "restart" && guests.runsOn(id, this.name)) {
      this.#event("action", "stop.begin", { subject: id, cause: "move" });
      if (!guests.stop(id, this.name)) {
        this.#event("action", "stop.fail", { subject: id, repeats: true });
        return false;
      }
      this.#event("action", "stop.ok", { subject: id });
    }
    guests.setRunning(id, this.name, false);
    objects.change(id, { node: target });
    return true;
  }

  /** Whether the guest is locked. If so, records that the operation was refused. */
  #refusesLocked(id: string, op: "start" | "stop" | "migrate"): boolean {
    const lock = this.#world.objects.services.get(id)?.lock;
    if (lock === undefined) return false;
    this.#event("action", "refused", { subject: id, reason: "locked", lock, op, level: "err" });
    return true;
  }

  /** Adapts events for the conformance scenarios: no `move.begin` for a failing move, and no data in `move.fail`. */
  #referenceEvents(events: readonly LrmEvent[]): LrmEvent[] {
    return events
      .filter(
        ({ kind, subject = "" }) => kind !== "move.begin" || !this.#world.guests.willRefuseMove(subject, this.name),
      )
      .map((event) => (event.kind === "move.fail" ? { ...event, data: {} } : event));
  }

  #view(sameRound: boolean): LrmView {
    const { objects, guests } = this.#world;
    const lease = objects.lease(this.name);
    const expired = this.#world.now * 1000 - lease.renewedAt > LEASE_SECONDS * 1000;
    const views: Record<string, LrmGuestView> = {};
    for (const id of objects.servicesOf(this.name)) {
      const record = objects.crm?.guests[id];
      if (record) views[id] = lrmGuest(id, record, objects, guests, this.name);
    }
    const reportedMode = objects.agent(this.name).mode;
    return {
      node: this.name,
      quorate: this.online,
      storeReadable: true,
      lease: {
        holder:
          expired || lease.holder === "none"
            ? "none"
            : lease.holder === "crm"
              ? "crm"
              : lease.boot === this.boot
                ? "self"
                : "none",
        epoch: lease.epoch,
      },
      watchdog: { armed: this.watchdogs.agent !== undefined, expiring: false },
      guests: views,
      strays: [],
      work: { ...this.#work },
      disarmed: objects.crm?.disarm !== undefined,
      maintenance: objects.maintenance.has(this.name),
      ...(this.shutdown === undefined
        ? {}
        : { shutdown: { kind: this.shutdown, policy: objects.scenario.policy.onShutdown } }),
      ...(reportedMode === undefined ? {} : { reportedMode }),
      sameRound,
    };
  }

  #event(eventClass: string, kind: string, data: Readonly<Record<string, unknown>>): void {
    this.#world.recorder.add(this.#world.now, { actor: "agent", at: this.name, class: eventClass, kind, ...data });
  }
}

/** Builds the LRM's input for one guest: the CRM's command, and whether the guest runs on `node`. */
export function lrmGuest(
  id: string,
  record: GuestRecord,
  objects: SharedObjects,
  guests: Guests,
  node: string,
): LrmGuestView {
  const service = objects.services.get(id);
  return {
    state: record.state,
    node: record.node,
    ...(record.target === undefined ? {} : { target: record.target }),
    command: record.command,
    maxRestarts: service?.max_restart ?? 0,
    owner: service?.node ?? record.node,
    running: guests.runsOn(id, node),
    canMoveLive: guests.canMoveLive(id),
    ...(service?.lock === undefined ? {} : { lock: service.lock }),
  };
}
