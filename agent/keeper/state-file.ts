import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { mkdir, open, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { attempt } from "./attempt.ts";
import type { OverrideLimit } from "./protocol.ts";

/** The watchdog state that survives a keeper restart. It is on disk before a request such as `arm` is confirmed. */
export interface StoredState {
  armed: boolean;
  expiring: boolean;
  /** The watchdog should have reset the host during this boot, but did not. The keeper never pets it again. */
  outlived?: true;
  override?: OverrideLimit | undefined;
  /** Wall-clock time of arming, for display only. */
  since: string;
  /** The boot in which this state was written. State from another boot is ignored. */
  bootId: string;
}

export interface StateFile {
  /** Reads the keeper's state file. Undefined if it is missing. @throws Error if it is unreadable */
  load(): StoredState | undefined;
  /** Writes the keeper's state file atomically and durably. Writes must not overlap. @throws Error */
  save(state: StoredState): Promise<void>;
}

export function stateFile(path: string): StateFile {
  return {
    load() {
      try {
        const state: unknown = JSON.parse(readFileSync(path, "utf8"));
        if (isState(state)) return state;
      } catch (error) {
        if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
        throw error;
      }
      throw new Error(`${path} is not the state of a keeper`);
    },
    async save(state) {
      await mkdir(dirname(path), { recursive: true, mode: 0o755 });
      await writeFile(`${path}.new`, `${JSON.stringify(state)}\n`, { mode: 0o600, flush: true });
      await rename(`${path}.new`, path);
      await using folder = await open(dirname(path), "r");
      await folder.sync();
    },
  };
}

function isState(value: unknown): value is StoredState {
  const state = value as Partial<StoredState> | null;
  return (
    typeof state?.armed === "boolean" &&
    typeof state.expiring === "boolean" &&
    typeof state.since === "string" &&
    typeof state.bootId === "string"
  );
}

/** Identifies this boot. Includes PID 1's start time: a host that is a container keeps its boot id on a restart. */
export function readBootId(): string {
  const started = readFileSync("/proc/1/stat", "utf8").replace(/^.*\)/s, "").trim().split(" ")[19];
  return `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()}.${started}`;
}

export interface Proof {
  /** Start time of the last corosync query that proved quorum. */
  askedAtMs: number;
  /** Time of the latest proof of quorum or Lease renewal that permitted a pet. Defaults to `askedAtMs`. */
  aliveAtMs?: number;
  ringId: string;
  /** The keeper has stopped petting so that the host resets. A restarted keeper must not resume. */
  expiring?: true;
}

/** Stores when the keeper was last allowed to pet the watchdog, so that after a restart it knows its downtime. */
export interface ProofRecord {
  load(): Proof | undefined;
  /** Saves the proof of quorum. Ignores errors: without it, a restarted keeper only waits longer to trust corosync. */
  save(proof: Proof): void;
}

/** Stores when the watchdog was last allowed a pet. @param path on a tmpfs, so that a reboot clears it */
export function proofRecord(path: string): ProofRecord {
  return {
    load() {
      // JSON stores -Infinity as null, so an `askedAtMs` that is not a number is read back as -Infinity.
      const { askedAtMs, aliveAtMs, ringId, expiring } = attempt(() => JSON.parse(readFileSync(path, "utf8"))) ?? {};
      if (typeof ringId !== "string") return undefined;
      const at = typeof askedAtMs === "number" ? askedAtMs : Number.NEGATIVE_INFINITY;
      const alive = typeof aliveAtMs === "number" ? { aliveAtMs } : {};
      return { askedAtMs: at, ...alive, ringId, ...(expiring === true ? { expiring } : {}) };
    },
    save: (proof) =>
      attempt(() => {
        writeFileSync(`${path}.new`, JSON.stringify(proof), { mode: 0o600 });
        renameSync(`${path}.new`, path);
      }),
  };
}
