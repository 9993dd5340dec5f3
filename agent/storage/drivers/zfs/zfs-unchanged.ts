/** Detects datasets that are unchanged since their newest snapshot. Any doubt or failure counts as a change. */
import type { Host } from "../../../host/index.ts";
import { type Properties, poolOf, type ZfsCli } from "./zfs-cli.ts";
import { areEmptyAfter, committedGroups } from "./zfs-kstat.ts";

/**
 * The size of a `refreservation` whose space accounting reveals writes to a dataset on zfs-fuse. It is tiny, because
 * each snapshot needs that much free space.
 */
const RESERVED_BYTES = 1024;

interface Changes {
  /** The properties of the datasets and their snapshots. */
  readonly known: ReadonlyMap<string, Properties>;
  /** The datasets with no writes since their newest snapshot. */
  readonly unchanged: ReadonlySet<string>;
}

/** Cached dataset properties, by host and storage. Valid while no transaction group after `group` writes anything. */
const lastRead = new WeakMap<Host, Map<string, Pick<Changes, "known"> & { readonly group: string | undefined }>>();

/**
 * Finds the datasets without writes since their newest snapshot. It syncs the pool first, because the ZFS property
 * `written` omits the open transaction group. Cached properties are reused if the pool has written nothing since.
 */
export async function readChanges(
  host: Host,
  zfs: ZfsCli,
  storage: string,
  datasets: readonly string[],
  how?: "Fresh",
): Promise<Changes> {
  if (!(await zfs.features()).openZfs) return readReservations(zfs, storage, datasets);
  await zfs.syncPool(storage);
  const groups = await committedGroups(host, poolOf(storage));
  const last = how === "Fresh" ? undefined : lastRead.get(host)?.get(storage);
  const valid = last !== undefined && areEmptyAfter(groups, last.group) ? last.known : new Map<string, Properties>();
  const known = new Map([...valid, ...(await zfs.properties(datasets.filter((name) => !valid.has(name))))]);
  lastRead.set(host, (lastRead.get(host) ?? new Map()).set(storage, { known, group: groups.at(-1)?.id }));
  return { known, unchanged: new Set(datasets.filter((name) => known.get(name)?.get("written")?.value === "0")) };
}

/**
 * Finds unchanged datasets on userland ZFS, which lacks the property `written`. Any write after a snapshot consumes
 * part of the `refreservation`, so a dataset is unchanged while `usedbyrefreservation` equals it. A dataset without a
 * reservation is given a tiny one.
 */
async function readReservations(zfs: ZfsCli, storage: string, datasets: readonly string[]): Promise<Changes> {
  const read = () => zfs.properties(datasets, ["refreservation", "usedbyrefreservation"]);
  const change = (...args: string[]) =>
    zfs.change(...args).then(
      () => true,
      () => false,
    );
  // Userland ZFS lacks `zpool sync`. Clearing an unused property also waits for the transaction group to commit.
  const isSynced = await change("inherit", "dev.quorate:sync", storage);
  let known = await read();
  const bytes = (name: string, property: string) => Number(known.get(name)?.get(property)?.value);
  const without = datasets.filter((name) => bytes(name, "refreservation") === 0);
  for (const name of without) await change("set", `refreservation=${RESERVED_BYTES}`, name);
  if (without.length > 0) known = await read();
  const isWhole = (name: string) =>
    bytes(name, "refreservation") > 0 && bytes(name, "usedbyrefreservation") === bytes(name, "refreservation");
  return { known, unchanged: new Set(isSynced ? datasets.filter(isWhole) : []) };
}

const RECORD_BYTES = 312;
const MOST_BYTES = 64 * 1024;
const TIMEOUT_MS = 30_000;
/**
 * The record types of an empty stream: BEGIN, any FREEOBJECTS, END. FREEOBJECTS alone only restates which objects do
 * not exist, because deleting a file would also write to its directory.
 */
const EMPTY = /^0(,2)*,5$/;

/** Whether this `zfs send` produces an incremental stream without changes. Reads only the start of the stream. */
export async function isEmptyStream(host: Host, args: readonly string[]): Promise<boolean> {
  const child = host.spawn("zfs", args, {
    stdio: ["ignore", "pipe", "ignore"],
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const ended = new Promise((resolve) => child.on("close", resolve).on("error", resolve));
  let stream = Buffer.alloc(0);
  // Breaking out of the loop closes the pipe, which terminates `zfs send`.
  for await (const piece of child.stdout ?? []) {
    stream = Buffer.concat([stream, piece]);
    if (stream.length > MOST_BYTES) break;
  }
  if ((await ended) !== 0 || stream.length % RECORD_BYTES !== 0) return false;
  const types = Array.from({ length: stream.length / RECORD_BYTES }, (_, i) => stream.readUInt32LE(i * RECORD_BYTES));
  return EMPTY.test(types.join());
}
