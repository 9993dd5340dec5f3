import type { Guest } from "../../../../crds/index.ts";
import { type Clock, systemClock } from "../../../../lib/clock.ts";
import { classify, QuorateError } from "../../../../lib/errors.ts";
import { RecentMap } from "../../../../lib/recent-map.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type {
  CandidateGuests,
  GuestDriver,
  GuestFault,
  GuestProcess,
  GuestStatus,
  StartOptions,
  StopOptions,
} from "../driver.ts";
import { pollUntil } from "../machine/index.ts";
import { invalid } from "../names.ts";
import { UNIT_FAILED, UNIT_IS_ALIAS, unitEnabled } from "../unit-faults.ts";
import { HostUnits, hasEnded, type UnitStatus } from "../units.ts";
import { CrashLoops } from "./crash-loops.ts";
import { serviceProcess, UNIT } from "./shape.ts";

const START_WITHIN_MS = 120_000;
const ASK_AGAIN_MS = 5_000;
const KILL_WITHIN_MS = 15_000;
const OTHER_STATES = { activating: "Starting", deactivating: "Stopping", other: "Unknown" } as const;

export interface ServiceOptions {
  readonly host: Host;
  readonly clock?: Clock;
  /** Finds the Guest that controls a systemd unit: the oldest whose `spec.service` names it. */
  readonly ownerOfUnit?: (unit: string) => string | undefined;
}

/** Runs services of the host as guests. Their units are installed on every node, and not enabled in systemd. */
export class ServiceDriver implements GuestDriver {
  readonly #host: Host;
  readonly #units: HostUnits;
  readonly #loops: CrashLoops;
  readonly #clock: Clock;
  /** By unit: since when its start has been queued. */
  readonly #queuedSince = new Map<string, number>();
  readonly #ownerOfUnit: (unit: string) => string | undefined;
  /** Caches the files that `#mark` has written: systemd unit -> `namespace/name` of its Guest. */
  readonly #marked = new RecentMap<string, string>();

  readonly name = "Service";
  readonly stopsWithHost = true;

  constructor({ host, ownerOfUnit, clock = systemClock }: ServiceOptions) {
    this.#loops = new CrashLoops(clock);
    this.#clock = clock;
    this.#host = host;
    this.#ownerOfUnit = ownerOfUnit ?? (() => undefined);
    this.#units = new HostUnits(host);
  }

  /** If several Guests name one unit, only the oldest runs. */
  conflict({ metadata: { name }, spec: { service } }: Guest): string | undefined {
    const owner = service === undefined ? undefined : this.#ownerOfUnit(service.unit);
    return service === undefined || owner === undefined || owner === name
      ? undefined
      : unitTaken(service.unit, owner, name);
  }

  /** Lists this node's services, and strays: units that ran here although their Guest is now elsewhere or deleted. */
  async findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests> {
    const marked = await markedServices(this.#host);
    const known = new Set(marked);
    const ask = guests.flatMap(({ metadata: { name }, spec: { service }, status }): GuestProcess[] => {
      const isOurs = service !== undefined && (status?.nodeName === node || known.has(service.unit));
      return isOurs ? [serviceProcess({ namespace, name }, service.unit)] : [];
    });
    const claimed = new Set(guests.map(({ spec }) => spec.service?.unit));
    const unclaimed = marked.filter((unit) => !claimed.has(unit));
    const strays = unclaimed.length === 0 ? [] : await this.#running(unclaimed);
    return { ask, withoutObject: strays.filter((guest) => guest.namespace === namespace).map(({ name }) => name) };
  }

  async running(): Promise<GuestProcess[]> {
    return this.#running(await markedServices(this.#host));
  }

  /**
   * Returns a `GuestProcess` for each of the systemd units that is not known to have stopped. Each guest's namespace
   * and name come from the unit's file in `PATHS.services`, and are empty if that file does not have them.
   */
  async #running(units: readonly string[]): Promise<GuestProcess[]> {
    const statuses = await this.#units.statuses(units);
    const running: GuestProcess[] = [];
    for (const unit of units.filter((each) => !hasEnded(statuses.get(each)))) {
      const [namespace = "", name = ""] = String((await this.#host.readFile(`${PATHS.services}/${unit}`)) ?? "").split(
        "/",
      );
      running.push(serviceProcess({ namespace, name }, unit));
    }
    return running;
  }

  async states(guests: readonly GuestProcess[]): Promise<GuestStatus[]> {
    const units = guests.map(({ unit }) => unit);
    try {
      const statuses = await this.#units.statuses(units.filter((unit) => UNIT.test(unit)));
      return await Promise.all(
        guests.map((guest, i) => this.#ofAnother(guest) ?? this.#state(guest, statuses.get(units[i] ?? ""))),
      );
    } catch (error) {
      return units.map(() => ({ state: "Unknown", message: classify(error).message }));
    }
  }

  async start(guest: GuestProcess, { disks, beforeLaunch }: StartOptions): Promise<void> {
    // Refuse volumes that are block devices: nothing mounts them, so the service would write to the host's own,
    // unreplicated disk instead.
    const block = disks.find(({ device }) => device !== undefined);
    if (block !== undefined)
      throw invalid(
        `guest "${guest.name}" is a service, and its volume "${block.volume}" is a block device; give it a volume on a storage with volumeFormat: File`,
      );
    const unit = serviceUnit(guest);
    const owner = this.#owner(guest);
    if (owner !== undefined) throw new QuorateError("UnitTaken", unitTaken(unit, owner, guest.name));
    const { loaded, aliasOf } = await this.#units.status(unit);
    if (aliasOf !== undefined) throw new QuorateError("StartFailed", isAlias(unit, aliasOf).message);
    if (!loaded) {
      throw new QuorateError(
        "StartFailed",
        `unit ${unit} of guest "${guest.name}" is not on this host; install it on every node`,
      );
    }
    await beforeLaunch?.();
    this.#loops.forget(unit);
    await this.#mark(guest);
    await this.#units.startInstalled(unit, START_WITHIN_MS).catch(async (error: unknown) => {
      // Cancel a start that is still queued, or the unit could launch after its reported failure.
      const { isQueued } = (await this.#units.status(unit).catch(() => undefined)) ?? {};
      if (isQueued) await this.#units.stop(unit, KILL_WITHIN_MS).catch(() => {});
      throw new QuorateError("StartFailed", classify(error).message, { cause: error });
    });
  }

  async stop(guest: GuestProcess, { timeoutSeconds, signal, onKill }: StopOptions): Promise<void> {
    // The unit belongs to another Guest, and must not be stopped on behalf of this one.
    if (this.#owner(guest) !== undefined) return;
    const unit = serviceUnit(guest);
    const gone = async () => hasEnded(await this.#units.status(unit));
    const hadEnded = await gone();
    const deadline = this.#clock.elapsedMs() + timeoutSeconds * 1000;
    const sliceMs = () => Math.max(1, Math.min(ASK_AGAIN_MS, deadline - this.#clock.elapsedMs()));
    // systemd continues a stop whose client has timed out. Short waits let a cancelled move end without a kill.
    while (this.#clock.elapsedMs() < deadline) {
      await this.#units.stop(unit, Math.ceil(sliceMs())).catch(() => {});
      if (await pollUntil(this.#clock, gone, sliceMs(), signal)) break;
    }
    const status = await this.#units.status(unit);
    // systemd kills a unit that exceeds its own TimeoutStopSec.
    if (!hadEnded && (!hasEnded(status) || status.result === "timeout")) onKill?.();
    if (hasEnded(status)) return;
    await this.#units.kill(unit, "SIGKILL");
    await this.#units.stop(unit, KILL_WITHIN_MS).catch(() => {});
    if (!(await gone()))
      throw new QuorateError("StopFailed", `unit ${unit} does not stop; see systemctl status ${unit}`);
  }

  /** The name of an older Guest with the same systemd unit, if any. Only that Guest may start or stop the unit. */
  #owner(guest: GuestProcess): string | undefined {
    const owner = this.#ownerOfUnit(guest.unit);
    return owner === guest.name ? undefined : owner;
  }

  #ofAnother(guest: GuestProcess): GuestStatus | undefined {
    const owner = this.#owner(guest);
    if (owner === undefined) return undefined;
    return { state: "Stopped", message: unitTaken(guest.unit, owner, guest.name) };
  }

  async #state(guest: GuestProcess, unitStatus: UnitStatus | undefined): Promise<GuestStatus> {
    const unit = guest.unit;
    if (unitStatus === undefined)
      return { state: "Unknown", message: `systemd of this host does not report the state of ${unit}` };
    const fault = this.#stuck(unit, unitStatus) ?? this.#loops.see(unit, unitStatus) ?? faultOf(unit, unitStatus);
    return { ...(await this.#plainState(guest, unitStatus)), ...(fault && { fault }) };
  }

  /** Fails a start that stays queued, so that the LRM cancels one that an earlier agent left. */
  #stuck(unit: string, { isQueued }: UnitStatus): GuestFault | undefined {
    if (!isQueued) return void this.#queuedSince.delete(unit);
    const now = this.#clock.elapsedMs();
    const since = this.#queuedSince.getOrInsert(unit, now);
    if (now - since < START_WITHIN_MS) return undefined;
    return { reason: UNIT_FAILED, message: `${unit} waits for another unit; see systemctl list-jobs` };
  }

  async #plainState(guest: GuestProcess, unitStatus: UnitStatus): Promise<GuestStatus> {
    const { unit } = guest;
    const { active, loaded, result, mainPid, startedAt } = unitStatus;
    if (!loaded) return { state: "Stopped", message: `unit ${unit} is not on this host` };
    if (active === "failed") return { state: "Stopped", message: `${unit} ended: ${result}` };
    if (active === "inactive") return { state: "Stopped" };
    await this.#mark(guest);
    if (active !== "active") return { state: OTHER_STATES[active] };
    return {
      state: "Running",
      ...(mainPid > 0 ? { pid: mainPid } : {}),
      ...(startedAt === undefined ? {} : { startedAt }),
    };
  }

  /**
   * Saves which Guest owns a systemd unit, in a file that lasts until a reboot. Call it before starting the unit: the
   * file identifies the unit as a guest even if the Guest is deleted, or the host shuts down while the agent is down.
   */
  async #mark(guest: GuestProcess): Promise<void> {
    const unit = serviceUnit(guest);
    const whose = `${guest.namespace}/${guest.name}`;
    if (this.#marked.get(unit) === whose) return;
    await this.#host.writeFileAtomic(`${PATHS.services}/${unit}`, whose, { mode: 0o600, untilReset: true });
    this.#marked.set(unit, whose);
  }
}

function faultOf(unit: string, { active, aliasOf, isEnabled, result }: UnitStatus): GuestFault | undefined {
  if (active === "failed")
    return { reason: UNIT_FAILED, message: `${unit} ended with ${result}; see journalctl -u ${unit}` };
  if (active !== "active") return undefined;
  if (aliasOf !== undefined) return isAlias(unit, aliasOf);
  return isEnabled ? unitEnabled(unit) : undefined;
}

/**
 * Builds the error for a Guest whose systemd `unit` is an alias of the unit `real`. Aliases are refused, because two
 * Guests could otherwise control one unit under different names.
 */
function isAlias(unit: string, real: string): GuestFault {
  return { reason: UNIT_IS_ALIAS, message: `${unit} is an alias of ${real}; set spec.service.unit to ${real}` };
}

/** Units that ran on this host as guests in this boot. They may have ended since. */
async function markedServices(host: Host): Promise<string[]> {
  const names = await host.folders.list(PATHS.services);
  return names.filter((name) => UNIT.test(name)).sort();
}

function unitTaken(unit: string, owner: string, guest: string): string {
  return `unit ${unit} is that of Guest "${owner}", which is older than "${guest}"; two Guests of one unit would start it twice. Delete one of them`;
}

/** Returns the guest's systemd unit. @throws QuorateError InvalidDefinition if it is not a valid service name */
function serviceUnit({ unit, name }: GuestProcess): string {
  if (UNIT.test(unit)) return unit;
  throw invalid(`guest "${name}": ${JSON.stringify(unit)} is not a service name; expected e.g. web.service`);
}
