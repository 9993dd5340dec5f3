import { closeSync, fsyncSync, mkdirSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { attempt } from "./attempt.ts";
import type { OverrideLimit } from "./protocol.ts";

/**
 * State on the host's disk that must survive the keeper. It is written before the keeper confirms anything that depends
 * on it.
 */
export interface StoredState {
  armed: boolean;
  expiring: boolean;
  /** The watchdog expires because the host was not reset when it should have been. */
  outlived?: true;
  override?: OverrideLimit | undefined;
  /** Wall-clock time of arming, for display only. */
  since: string;
  /** The boot in which this state was written. State from another boot is ignored. */
  bootId: string;
}

export interface StateFile {
  /** Returns undefined if the file does not exist. @throws Error if it is unreadable */
  load(): StoredState | undefined;
  /** Writes the state atomically and durably. @throws Error */
  save(state: StoredState): void;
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
    save(state) {
      mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
      const temporary = `${path}.new`;
      writeFileSync(temporary, `${JSON.stringify(state)}\n`, { mode: 0o600, flush: true });
      renameSync(temporary, path);
      const folder = openSync(dirname(path), "r");
      try {
        fsyncSync(folder);
      } finally {
        closeSync(folder);
      }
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

/** The kernel's boot id, and when PID 1 started: a host that is a container keeps the former when it is reset. */
export function readBootId(): string {
  const started = readFileSync("/proc/1/stat", "utf8").replace(/^.*\)/s, "").trim().split(" ")[19];
  return `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()}.${started}`;
}

export interface Proof {
  /** When corosync was asked for its last proof of quorum. */
  askedAtMs: number;
  /** Time of the latest proof of quorum or Lease renewal that permitted a pet. Defaults to `askedAtMs`. */
  aliveAtMs?: number;
  ringId: string;
  /** This was the last pet. Nothing pets again in this boot. */
  expiring?: true;
}

/** Stores the evidence for the last pet on a tmpfs, so that a restarted keeper knows how long it was down. */
export interface ProofRecord {
  load(): Proof | undefined;
  /** Ignores write errors: without the record, the next keeper merely takes longer to trust corosync. */
  save(proof: Proof): void;
}

/** @param path on a tmpfs, so that it ends with the boot */
export function proofRecord(path: string): ProofRecord {
  return {
    load() {
      // JSON has no infinity. A missing number means "long ago".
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
