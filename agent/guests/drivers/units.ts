import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import type { GuestKey, GuestProcess, GuestStatus } from "./driver.ts";
import { guestOfUnit } from "./names.ts";

const TIMEOUT_MS = 30_000;
const PROPERTIES = [
  "Id",
  "LoadState",
  "ActiveState",
  "MainPID",
  "Result",
  "ExecMainStatus",
  "ActiveEnterTimestamp",
  "SubState",
  "NRestarts",
  "UnitFileState",
  "Job",
];
const CONTAINER = /^([^.]+\.[^.]+)\.container\.service$/;
const KNOWN = ["active", "inactive", "failed", "activating", "deactivating"] as const;

/** Maps the systemd states other than active, inactive and failed to guest states. */
export const UNIT_STATES = { activating: "Starting", deactivating: "Stopping", other: "Unknown" } as const;

export interface UnitStatus {
  readonly active: (typeof KNOWN)[number] | "other";
  /** Set if the unit's start still waits for another unit. */
  readonly isQueued?: true;
  /** False when systemd has no such unit. */
  readonly loaded: boolean;
  readonly mainPid: number;
  /** How the unit ended, such as `exit-code 1` or `signal 9`. */
  readonly result: string;
  /** When the unit became active; RFC 3339, whole seconds. */
  readonly startedAt?: string;
  /** The unit's real name, if it was asked for by an alias. */
  readonly aliasOf?: string;
  /** Set if the unit is enabled to start at boot. */
  readonly isEnabled?: true;
  /** The unit's restart count, which identifies one failure. Set only while systemd waits to restart the unit. */
  readonly failedRun?: number;
}

export interface TransientUnit {
  readonly name: string;
  readonly description: string;
  readonly folder: string;
  /** A file in `folder` for the unit's stderr. Default: the journal. */
  readonly log?: string;
  /** Further settings of the unit, as systemd names them. */
  readonly properties: readonly string[];
  readonly command: readonly string[];
}

/** Queries and controls the host's systemd units. A failed query throws `UnitUnknown`, rather than imply a stop. */
export class HostUnits {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  async status(unit: string): Promise<UnitStatus> {
    const status = (await this.statuses([unit])).get(unit);
    return status ?? unknown(unit)("its answer has no state");
  }

  /** Queries systemd for all these units at once. The result is keyed by unit, and omits unreported ones. */
  async statuses(units: readonly string[]): Promise<Map<string, UnitStatus>> {
    const asked = [...new Set(units)];
    if (asked.length === 0) return new Map();
    const blocks = await this.#host.systemd.watch(asked, PROPERTIES).catch(unknown(asked.join(", ")));
    const queued = await this.#queuedStarts(blocks);
    return new Map(
      asked.flatMap((unit, i) => {
        const block = blocks[i];
        if (block === undefined) return [];
        const status = parsed.getOrInsertComputed(block, () => statusOf(block, unit));
        if (status === undefined) return [];
        return [[unit, queued.includes(block) ? { ...status, active: "activating", isQueued: true } : status] as const];
      }),
    );
  }

  /** Stopped units whose start waits for another unit. They count as starting: systemd may launch them at any time. */
  async #queuedStarts(blocks: readonly ReadonlyMap<string, string>[]): Promise<ReadonlyMap<string, string>[]> {
    const waiting = blocks.filter((block) => block.get("Job") && hasEnded({ active: block.get("ActiveState") }));
    if (waiting.length === 0) return [];
    const { stdout } = await this.#host
      .run("systemctl", ["list-jobs", "--full", "--no-legend"], { timeoutMs: TIMEOUT_MS })
      .catch(unknown("its jobs"));
    // A job that has ended meanwhile may have been a start.
    const stops = [...stdout.matchAll(/^\s*(\d+)\s+\S+\s+stop\s/gm)].map(([, id]) => id);
    return waiting.filter((block) => !stops.includes(block.get("Job")));
  }

  /** The states of guests, from a single query. Never throws: a state that cannot be determined is `Unknown`. */
  async guestStates(
    guests: readonly GuestProcess[],
    stateOf: (guest: GuestProcess, unitStatus: UnitStatus) => Promise<GuestStatus>,
  ): Promise<GuestStatus[]> {
    try {
      const statuses = await this.statuses(guests.map(({ unit }) => unit));
      const one = (guest: GuestProcess): Promise<GuestStatus> | GuestStatus => {
        const unitStatus = statuses.get(guest.unit);
        if (unitStatus !== undefined) return stateOf(guest, unitStatus);
        return { state: "Unknown", message: `systemd of this host does not report the state of ${guest.unit}` };
      };
      return await Promise.all(guests.map(one));
    } catch (error) {
      return guests.map(() => ({ state: "Unknown", message: classify(error).message }));
    }
  }

  /** Starts a transient unit. Its parent is systemd, so it outlives this process. */
  async start({ name, description, folder, log, properties, command }: TransientUnit): Promise<void> {
    await this.resetFailed(name);
    await this.#host.run(
      "systemd-run",
      [
        ...["--quiet", "--no-ask-password", `--unit=${name}`, `--description=${description}`, "--service-type=exec"],
        ...["--slice=quorate-guests.slice", `--working-directory=${folder}`, "--property=KillMode=mixed"],
        ...[
          "--property=StandardInput=null",
          "--property=StandardOutput=null",
          `--property=StandardError=${log === undefined ? "journal" : `append:${folder}/${log}`}`,
        ],
        ...properties.map((property) => `--property=${property}`),
        "--",
        // Escape `$`, or systemd would expand environment variables in the arguments.
        ...command.map((arg) => arg.replaceAll("$", "$$$$")),
      ],
      { timeoutMs: TIMEOUT_MS },
    );
  }

  /** Unloads a failed transient unit, which would otherwise keep systemd's system state "degraded". */
  async resetFailed(unit: string): Promise<void> {
    if ((await this.#host.systemd.list(unit)).length === 0) return;
    await this.#host.run("systemctl", ["reset-failed", "--", unit], { timeoutMs: TIMEOUT_MS, exitCodes: [0, 1, 5] });
  }

  /** Sets the CPU weight until the unit stops. Undefined restores the default. */
  async setCpuWeight(unit: string, weight: number | undefined): Promise<void> {
    const args = ["--no-ask-password", "set-property", "--runtime", "--", unit, `CPUWeight=${weight ?? ""}`];
    await this.#host.run("systemctl", args, { timeoutMs: TIMEOUT_MS });
  }

  async startInstalled(unit: string, timeoutMs: number): Promise<void> {
    const result = await this.#host.systemd.start(unit, timeoutMs);
    if (result !== "done" && result !== "skipped")
      throw new QuorateError("StartFailed", `the start of ${unit} ended with "${result}"; see journalctl -u ${unit}`);
  }

  async stop(unit: string, timeoutMs: number): Promise<void> {
    await this.#host.run("systemctl", ["--no-ask-password", "stop", "--", unit], { timeoutMs });
  }

  async kill(unit: string, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    // A unit that has already ended cannot be killed. That is fine.
    await this.#host.run("systemctl", ["kill", `--signal=${signal}`, "--", unit], {
      timeoutMs: TIMEOUT_MS,
      exitCodes: [0, 1],
    });
  }

  /** The guests whose systemd units may still be running, in `namespace` or else in all namespaces. */
  async guests(namespace?: string): Promise<GuestKey[]> {
    const pattern = namespace === undefined ? "quorate-guest-*.service" : `quorate-guest-${namespace}.*.service`;
    return (await this.#notEnded(pattern)).flatMap((unit) => guestOfUnit(unit) ?? []);
  }

  /** The container guests, of any namespace, whose systemd units may still be running. */
  async containers(): Promise<GuestKey[]> {
    const units = (await this.#notEnded("quorate-guest-*.service")).filter((unit) => CONTAINER.test(unit));
    return units.flatMap((unit) => guestOfUnit(unit.replace(CONTAINER, "$1.service")) ?? []);
  }

  async #notEnded(pattern: string): Promise<string[]> {
    const units = await this.#host.systemd.list(pattern).catch(unknown(pattern));
    return units.flatMap((unit) => (hasEnded(unit) ? [] : unit.name));
  }
}

/** Whether a unit has certainly stopped. False if systemd reported no status for it. */
export function hasEnded(status: { readonly active: string | undefined } | undefined): boolean {
  return status?.active === "inactive" || status?.active === "failed";
}

/** Caches parsed statuses. The D-Bus client returns the same object while a unit is unchanged. */
const parsed = new WeakMap<object, UnitStatus | undefined>();

function statusOf(value: ReadonlyMap<string, string>, unit: string): UnitStatus | undefined {
  const active = value.get("ActiveState");
  const id = value.get("Id");
  if (active === undefined || id === undefined) return undefined;
  const hasFailed = value.get("SubState") === "auto-restart" && value.get("Result") !== "success";
  const since = /^@([0-9]+)/.exec(value.get("ActiveEnterTimestamp") ?? "")?.[1];
  return {
    active: KNOWN.find((known) => known === active) ?? "other",
    loaded: value.get("LoadState") !== "not-found",
    mainPid: Number(value.get("MainPID") ?? 0),
    result: `${value.get("Result") ?? "success"} ${value.get("ExecMainStatus") ?? 0}`,
    ...(id === unit ? {} : { aliasOf: id }),
    ...(value.get("UnitFileState") === "enabled" ? { isEnabled: true } : {}),
    ...(hasFailed ? { failedRun: Number(value.get("NRestarts") ?? 0) } : {}),
    ...(since === undefined ? {} : { startedAt: new Date(Number(since) * 1000).toISOString().replace(".000Z", "Z") }),
  };
}

function unknown(unit: string): (cause: unknown) => never {
  return (cause) => {
    const message = `systemd of this host does not report the state of ${unit}: ${classify(cause).message}`;
    throw new QuorateError("UnitUnknown", message, { cause });
  };
}
