import { setTimeout as delay } from "node:timers/promises";
import { systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host, RunResult } from "../../host/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import type { Ability, Inspection } from "../driver.ts";
import { batched } from "./batched.ts";
import { BUSY, zfsFailure } from "./zfs-failures.ts";
import { readKstat } from "./zfs-kstat.ts";
import { type Listing, ZfsListings } from "./zfs-listings.ts";
import { type Properties, parseProperties } from "./zfs-properties.ts";

export type { Properties };

const QUERY_TIMEOUT_MS = 30_000;
const CHANGE_TIMEOUT_MS = 60_000;
/** Without `-r`, these change only the datasets that they name. */
const LOCAL_CHANGES = ["snapshot", "hold", "release", "set", "inherit", "bookmark", "destroy"];
const MOUNTING = ["mount", "create", "clone", "rename"];
const BUSY_ATTEMPTS = 6;
const BUSY_PAUSE_MS = 250;
/** Some 800 bytes a snapshot, and a dataset may have 65,000 of them. */
const MAX_OUTPUT = 256 * 1024 * 1024;

/** The property that marks a dataset as the target of a job: its local value is the job's id. */
export const REPLICA_PROPERTY = "dev.quorate:replica";
/** On a dataset: the uid of the Guest object whose volume it is. */
export const GUEST_PROPERTY = "dev.quorate:guest";
/** On a snapshot: the nodes whose newest copy it is, joined by commas. */
export const NEWEST_ON_PROPERTY = "dev.quorate:newest-on";
/** On a dataset: the transaction of the snapshot from which a guest went on here. */
export const TOOK_OVER_PROPERTY = "dev.quorate:took-over-at";
/** On a dataset or a snapshot: its `Stamp`, as JSON. */
export const STAMP_PROPERTY = "dev.quorate:stamp";
/** On a dataset: it is the file system of a container, and holds no disk. */
export const FILE_SYSTEM_PROPERTY = "dev.quorate:file-system";

/** On a kept branch: it was the guest's disk until a person put another branch in its place. */
export const REPLACED_PROPERTY = "dev.quorate:replaced";

/** On a kept branch: it was made for a person to look at a copy. */
export const INSPECTED_PROPERTY = "dev.quorate:inspected";
/**
 * On a kept branch: its own name, if its volume has moved to another storage. It is set before the dataset gets that
 * name.
 */
export const MOVED_PROPERTY = "dev.quorate:moved";
/** `false` asks snapshot tools to leave a dataset alone. */
export const AUTO_SNAPSHOT_PROPERTY = "com.sun:auto-snapshot";

/** The features of a pool that each ability needs: see zpool-features(7). */
const POOL_FEATURES: Readonly<Record<Ability, readonly string[]>> = {
  Resume: ["extensible_dataset"],
  Cursors: ["bookmarks"],
  Compressed: ["lz4_compress", "zstd_compress", "large_blocks"],
  Raw: ["encryption", "bookmark_v2"],
  LargeBlocks: ["large_blocks"],
};

/** What this host's ZFS can do beyond pool version 23. */
export interface ZfsFeatures {
  /** One `zfs snapshot` of many datasets is one transaction. */
  readonly atomicSnapshots: boolean;
  /** `zfs receive -u -s`, the `written` and `encryption` properties and `zfs set` of several properties at once. */
  readonly openZfs: boolean;
  /** The property `direct`: the tools and the loaded module are both of OpenZFS 2.3 or later. */
  readonly directIo: boolean;
}

/** Values for properties, by their names. */
export type Settings = Readonly<Record<string, string>>;

/** As arguments of `zfs create`, `clone` and `receive`. */
export function asOptions(settings: Settings): string[] {
  return Object.entries(settings).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
}

export function poolOf(dataset: string): string {
  return dataset.split("/")[0] ?? "";
}

/** `zfs` of one host. Every failure is a QuorateError with a reason that says what to do. */
export class ZfsCli {
  static readonly #all = new WeakMap<Host, ZfsCli>();
  readonly listings = new ZfsListings(systemClock);
  readonly #host: Host;
  /** By pool. */
  readonly #abilities = new Map<string, readonly Ability[]>();
  readonly #listBatched = batched((datasets: string[]) => this.list([...new Set(datasets)]));
  readonly #mounts = new KeyedMutex();
  #features: Promise<ZfsFeatures> | undefined;

  private constructor(host: Host) {
    this.#host = host;
  }

  static of(host: Host): ZfsCli {
    const zfs = ZfsCli.#all.get(host) ?? new ZfsCli(host);
    ZfsCli.#all.set(host, zfs);
    return zfs;
  }

  change(...args: string[]): Promise<void> {
    const isLocal = LOCAL_CHANGES.includes(args[0] ?? "") && !args.includes("-r");
    return this.listings.change(isLocal ? args : "All", () => this.#change(args));
  }

  /**
   * ZFS mounts the dataset's open clones again, and fails after the rename if the agent was quicker. A swap must not
   * end there, or the volume would be sent in full.
   */
  async rename(from: string, to: string): Promise<void> {
    try {
      await this.change("rename", from, to);
    } catch (error) {
      if (!classify(error).message.includes("cannot mount")) throw error;
      const known = await this.propertiesOnlyOf([from, to]);
      if (known.has(from) || !known.has(to)) throw error;
    }
  }

  /** Changes the snapshot that is the last argument. @param apply see `ZfsListings.change` */
  changeListed(args: string[], apply: (listing: Listing) => void): Promise<void> {
    return this.listings.change(args.slice(-1), () => this.#change(args), apply);
  }

  /** Runs a channel program, which must return the string `success`. OpenZFS only. */
  async program(pool: string, source: string, args: readonly string[], success: string): Promise<void> {
    const { stdout } = await this.#run(["program", "-j", pool, "-", ...args], CHANGE_TIMEOUT_MS, [0], "zfs", source);
    if (!stdout.includes(JSON.stringify(success))) throw new QuorateError("CommandFailed", `zfs program: ${stdout}`);
  }

  /**
   * Userland ZFS notices the end of a use only some moments after its process has ended, so there a busy dataset is
   * tried again. So is an unmount everywhere, and the end of a dataset: udev opens each new device for a moment.
   */
  async #change(args: string[]): Promise<void> {
    const run = () => this.#run(args, CHANGE_TIMEOUT_MS);
    // Two concurrent mounts can hang all file systems of userland ZFS.
    const isSerial = MOUNTING.includes(args[0] ?? "") && !(await this.features()).openZfs;
    for (let attempt = 1; ; attempt++) {
      try {
        await (isSerial ? this.#mounts.run("", run) : run());
        return;
      } catch (error) {
        if (attempt === BUSY_ATTEMPTS || !BUSY.test(classify(error).message)) throw error;
        const mayPass = args[0] === "unmount" || args[1] === "-r";
        if (!mayPass && (await this.features()).openZfs) throw error;
      }
      await delay(BUSY_PAUSE_MS * attempt);
    }
  }

  async rollBack(snapshot: string, attempt = 1): Promise<void> {
    try {
      await this.change("rollback", snapshot);
    } catch (error) {
      const { message } = classify(error);
      // After the rollback, userland ZFS drops the kernel's caches, which a container may not. They hold nothing of a
      // dataset that is not mounted.
      if (message.includes("drop_caches failed")) return;
      // It also ends an unmount some moments late.
      if (attempt === BUSY_ATTEMPTS || !message.includes("I/O error")) throw error;
      await delay(BUSY_PAUSE_MS * attempt);
      await this.rollBack(snapshot, attempt + 1);
    }
  }

  /** Sets those of the properties that the dataset does not have as its own yet. */
  async set(dataset: string, has: Properties | undefined, wanted: Settings): Promise<void> {
    const words = Object.entries(wanted)
      .filter(([name, value]) => {
        const found = has?.get(name);
        return found?.value !== value || found.temporary === true || (name.includes(":") && !found.local);
      })
      .map(([name, value]) => `${name}=${value}`);
    if (words.length > 1 && (await this.features()).openZfs) await this.change("set", ...words, dataset);
    else for (const word of words) await this.change("set", word, dataset);
  }

  /** What the pool of this dataset can do. Asked once: a pool never loses a feature. */
  async abilities(dataset: string): Promise<readonly Ability[]> {
    if (!(await this.features()).openZfs) return [];
    const pool = poolOf(dataset);
    const known = this.#abilities.get(pool);
    if (known !== undefined) return known;
    const { stdout } = await this.#run(
      ["get", "-H", "-o", "property,value", "all", pool],
      QUERY_TIMEOUT_MS,
      [0],
      "zpool",
    );
    const enabled = [...stdout.matchAll(/^feature@(\w+)\t(?:enabled|active)$/gm)].map(([, feature]) => feature);
    const found = (Object.keys(POOL_FEATURES) as Ability[]).filter((ability) =>
      POOL_FEATURES[ability].every((feature) => enabled.includes(feature)),
    );
    this.#abilities.set(pool, found);
    return found;
  }

  /** The holds on these snapshots. Userland ZFS lacks the program that tells them. */
  async holds(snapshots: readonly string[]): Promise<{ snapshot: string; tag: string }[]> {
    if (snapshots.length === 0 || !(await this.features()).openZfs) return [];
    const { stdout } = await this.#run(["holds", "-H", ...snapshots], QUERY_TIMEOUT_MS);
    return [...stdout.matchAll(/^([^\t\n]+)\t([^\t\n]+)\t/gm)].map(([, snapshot = "", tag = ""]) => ({
      snapshot,
      tag,
    }));
  }

  /** Determined once for each host. A failure (the daemon is down) is not cached. */
  features(): Promise<ZfsFeatures> {
    this.#features ??= this.#detect().catch((error: unknown) => {
      this.#features = undefined;
      throw error;
    });
    return this.#features;
  }

  /** The datasets at most `depth` below `dataset`, itself included, without snapshots. */
  async datasets(dataset: string, depth: number): Promise<Set<string>> {
    const { stdout } = await this.#run(
      ["list", "-H", "-r", "-d", String(depth), "-t", "filesystem,volume", "-o", "name", dataset],
      QUERY_TIMEOUT_MS,
    );
    return new Set(stdout.split("\n").filter((line) => line !== ""));
  }

  /** Which of the datasets right below `dataset` were branched off which snapshot. */
  async origins(dataset: string): Promise<Map<string, string>> {
    const { stdout } = await this.#run(
      ["list", "-H", "-r", "-d", "1", "-t", "filesystem,volume", "-o", "name,origin", dataset],
      QUERY_TIMEOUT_MS,
    );
    const rows = stdout.split("\n").map((line) => line.split("\t"));
    return new Map(rows.flatMap(([name = "", origin = "-"]) => (origin === "-" ? [] : [[name, origin] as const])));
  }

  /**
   * Exact properties of those of these datasets that exist, and of their snapshots, in one command. Not `zfs list`:
   * pool version 23 prints GUIDs there rounded to three digits.
   */
  properties(datasets: readonly string[], more: readonly string[] = []): Promise<Map<string, Properties>> {
    return this.#get(["-r", "-d", "1"], datasets, more);
  }

  /** As `properties`, for volumes of one storage. The result is kept in `listings`, and may have other volumes too. */
  async list(datasets: readonly string[], how?: Inspection): Promise<Listing> {
    const recent = how === "Recent" ? datasets.flatMap((dataset) => this.listings.recent(dataset) ?? []) : [];
    if (recent.length === datasets.length) return new Map(recent.flatMap((listing) => [...listing]));
    // One damaged volume must not fail the others of its batch.
    if (how === "Batched")
      return this.#listBatched(poolOf(datasets[0] ?? ""), datasets).catch(() => this.list(datasets));
    return this.listings.record(datasets, () => this.properties(datasets));
  }

  /** As `properties`, of these datasets or snapshots alone. That costs the same however many snapshots there are. */
  propertiesOnlyOf(names: readonly string[], more: readonly string[] = []): Promise<Map<string, Properties>> {
    return this.#get([], names, more);
  }

  /** Of one dataset. Undefined: there is none. */
  async own(dataset: string): Promise<Properties | undefined> {
    return (await this.propertiesOnlyOf([dataset])).get(dataset);
  }

  async #get(
    depth: readonly string[],
    datasets: readonly string[],
    more: readonly string[],
  ): Promise<Map<string, Properties>> {
    if (datasets.length === 0) return new Map();
    const { openZfs } = await this.features();
    const wanted = [
      "type,guid,createtxg,creation,userrefs,referenced,mounted,mountpoint,readonly,canmount",
      REPLICA_PROPERTY,
      GUEST_PROPERTY,
      NEWEST_ON_PROPERTY,
      TOOK_OVER_PROPERTY,
      STAMP_PROPERTY,
      FILE_SYSTEM_PROPERTY,
      AUTO_SNAPSHOT_PROPERTY,
      ...more,
      ...(openZfs ? ["volmode,receive_resume_token,encryptionroot,keystatus,written,encryption"] : []),
    ].join(",");
    const args = ["get", "-H", "-p", ...depth, "-o", "name,property,value,source", wanted, ...datasets];
    const { stdout, stderr, exitCode } = await this.#run(args, QUERY_TIMEOUT_MS, [0, 1]);
    const complaints = stderr.split("\n").filter((line) => line.trim() !== "");
    // Exit code 1 may mean that ZFS did not look at all. Then a missing answer does not mean that the dataset is
    // missing.
    const allMissing =
      complaints.length > 0 &&
      complaints.every((line) => /^cannot open '.*': dataset does not exist$/.test(line.trim()));
    if (exitCode !== 0 && !allMissing) {
      throw zfsFailure(
        new QuorateError("CommandFailed", `zfs get: ${complaints.slice(-5).join(" | ") || "exit code 1"}`),
      );
    }
    return parseProperties(stdout);
  }

  /** The state of the pool that the dataset is in, such as ONLINE, DEGRADED or SUSPENDED. */
  async poolHealth(dataset: string): Promise<string> {
    const pool = poolOf(dataset);
    if ((await this.features()).openZfs && (await readKstat(this.#host, pool, "state")) === "ONLINE") return "ONLINE";
    return (await this.#run(["list", "-H", "-o", "health", pool], QUERY_TIMEOUT_MS, [0], "zpool")).stdout.trim();
  }

  /** Returns when all writes to the dataset's pool are on its disks. OpenZFS only. */
  async syncPool(dataset: string): Promise<void> {
    await this.#run(["sync", poolOf(dataset)], QUERY_TIMEOUT_MS, [0], "zpool");
  }

  /** Used and free bytes of the pool that the dataset is in. */
  async poolBytes(dataset: string): Promise<number> {
    return (await this.numbers(poolOf(dataset), "used", "available")).reduce((sum, bytes) => sum + bytes, 0);
  }

  /** Where the values of these properties come from, in their order: `default`, `local`, `inherited from …`. */
  async sources(dataset: string, ...names: string[]): Promise<string[]> {
    const { stdout } = await this.#run(["get", "-H", "-o", "source", names.join(","), dataset], QUERY_TIMEOUT_MS);
    return stdout.trim().split("\n");
  }

  /** The values of numeric properties, in their order. */
  async numbers(dataset: string, ...names: string[]): Promise<number[]> {
    const { stdout } = await this.#run(["get", "-H", "-p", "-o", "value", names.join(","), dataset], QUERY_TIMEOUT_MS);
    return stdout.trim().split("\n").map(Number);
  }

  async #detect(): Promise<ZfsFeatures> {
    const { stdout, stderr, exitCode } = await this.#run(["version"], QUERY_TIMEOUT_MS, [0, 2]);
    const releases = [...stdout.matchAll(/^zfs-(?:kmod-)?v?(\d+)\.(\d+)/gm)];
    const directIo =
      releases.length === 2 && releases.every(([, major, minor]) => Number(major) * 100 + Number(minor) >= 203);
    if (exitCode === 0) return { atomicSnapshots: true, openZfs: true, directIo };
    if (stderr.includes("unrecognized command")) return { atomicSnapshots: false, openZfs: false, directIo: false };
    throw new QuorateError("StorageFailed", `zfs version: ${stderr.slice(0, 200)}`);
  }

  async #run(
    args: string[],
    timeoutMs: number,
    exitCodes: readonly number[] = [0],
    program = "zfs",
    input?: string,
  ): Promise<RunResult> {
    try {
      return await this.#host.run(program, args, {
        timeoutMs,
        exitCodes,
        maxOutput: MAX_OUTPUT,
        ...(input && { input }),
      });
    } catch (error) {
      throw zfsFailure(error);
    }
  }
}
