import type { Cluster, ClusterStorage } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { NodeAgentOptions } from "../../options.ts";
import { PATHS } from "../../runtime/index.ts";
import { digest, forgetTrial, recordPath, TRIAL, type TrialRecord, tryStorage } from "./trial.ts";

export interface StorageTrialsOptions extends Pick<NodeAgentOptions, "node" | "host" | "clock" | "log"> {
  readonly release: { readonly version: string };
  readonly cluster: () => Cluster | undefined;
}

/** Files with the kernel and ZFS versions. `uname -r` alone is not enough: Debian may keep it across kernel updates. */
const VERSION_FILES = ["/proc/sys/kernel/osrelease", "/proc/sys/kernel/version", "/sys/module/zfs/version"];
const FIRST_RETRY_MS = 15_000;
const LAST_RETRY_MS = 300_000;

/**
 * Runs a trial on each storage of this node that has not passed with the current kernel, ZFS module and agent. Results
 * are informational: they are not part of the DiskInventory, so they do not affect starts or failovers.
 */
export class StorageTrials {
  /** The failure message of each storage's trial, by storage name. */
  readonly problems = new Map<string, string | undefined>();
  readonly #options: StorageTrialsOptions;
  /** Backoff state of the storage trials that have not passed, by the path of their result file. */
  readonly #retries = new Map<string, { readonly at: number; readonly pauseMs: number }>();
  #running: Promise<void> | undefined;

  constructor(options: StorageTrialsOptions) {
    this.#options = options;
  }

  /** Runs the storage trials that are due. Never rejects, but hangs if a pool does, so do not await it. */
  reconcile(signal: AbortSignal): Promise<void> {
    this.#running ??= this.#reconcile(signal)
      .catch((error: unknown) => this.#options.log.warn(`storages not tried: ${classify(error).message}`))
      .finally(() => {
        this.#running = undefined;
      });
    return this.#running;
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { host, node, release, cluster } = this.#options;
    const storages = cluster()?.spec.storages?.filter(({ nodeNames }) => nodeNames?.includes(node) !== false);
    if (storages === undefined || signal.aborted) return;
    const files = await Promise.all(VERSION_FILES.map((file) => host.readFile(file)));
    const versions = digest(release.version, ...files.map(String));
    for (const storage of storages) {
      if ((await this.#read(storage))?.passedWith === versions) continue;
      await this.#try(storage, versions, signal);
      await this.#read(storage);
    }
    const wanted = storages.map(recordPath);
    for (const name of await host.folders.list(PATHS.storageTrials)) {
      const path = `${PATHS.storageTrials}/${name}`;
      if (!wanted.includes(path)) await forgetTrial(host, path);
    }
  }

  /** Reads a storage's last trial result from its file, which another process may write. Updates `problems`. */
  async #read(storage: ClusterStorage): Promise<TrialRecord | undefined> {
    const found = await TRIAL.read(this.#options.host, recordPath(storage));
    this.problems.set(storage.name, found?.problem);
    return found;
  }

  async #try(storage: ClusterStorage, versions: string, signal: AbortSignal): Promise<void> {
    const { host, clock, log } = this.#options;
    const path = recordPath(storage);
    const last = this.#retries.get(path);
    if (signal.aborted || clock.elapsedMs() < (last?.at ?? -Infinity)) return;
    const outcome = await tryStorage(host, storage, { versions, signal }).catch((error: unknown) => ({
      result: "Postponed" as const,
      message: classify(error).message,
    }));
    if (outcome === undefined || outcome === "Busy") return;
    log[outcome.result === "Failed" ? "warn" : "info"]({ storage: storage.name, outcome }, "storage trial");
    const pauseMs = Math.min(last === undefined ? FIRST_RETRY_MS : 2 * last.pauseMs, LAST_RETRY_MS);
    if (outcome.result === "Passed") this.#retries.delete(path);
    else this.#retries.set(path, { at: clock.elapsedMs() + pauseMs, pauseMs });
  }
}
