import { QuorateError } from "../../../../lib/errors.ts";
import type { ExpectedStream } from "../replication-storage.ts";
import type { Properties } from "./zfs-cli.ts";
import { isFileSystem, mountpointOf } from "./zfs-file-system.ts";

/** How many leading bytes of a `zfs send` stream contain its type and the GUIDs of its snapshots. */
export const STREAM_HEAD_BYTES = 56;

const BEGIN = 0;
const MAGIC = 0x2f5bacbacn;
const KIND_MASK = 3n;
/** The header type of a single-snapshot stream (`zfs send [-i]`). Compound streams (`-p`, `-R`, `-I`) have type 2. */
const PLAIN = 1n;
/** Stream header flag: the incremental base is a snapshot of another dataset, which `zfs receive` would clone. */
const CLONE = 1;

/**
 * Checks that a `zfs send` header describes only the requested snapshot. Quorate sends no other kind of stream:
 * - One with properties could mount the copy over a directory of this host, or share it on the network.
 * - One with several datasets could create additional datasets here.
 * - One with another incremental base could read the copies of other guests.
 * @throws QuorateError `StreamRefused`
 */
export function requireStreamOf(wanted: ExpectedStream, head: Buffer): void {
  const refused = (what: string) =>
    new QuorateError(
      "StreamRefused",
      `the source sent ${what}; only a stream of the one snapshot that was asked for, without properties, is received. Is the agent of the source what it should be?`,
    );
  if (head.length < STREAM_HEAD_BYTES) throw refused(`${head.length} bytes, which are no stream of ZFS`);
  // The stream header is in the sending host's byte order, which the magic number reveals.
  const little = head.readBigUInt64LE(8) === MAGIC;
  if (!little && head.readBigUInt64BE(8) !== MAGIC) throw refused("what is no stream of ZFS");
  const word = (at: number) => (little ? head.readUInt32LE(at) : head.readUInt32BE(at));
  const long = (at: number) => (little ? head.readBigUInt64LE(at) : head.readBigUInt64BE(at));
  const [type, version, flags, toGuid, fromGuid] = [word(0), long(16), word(36), long(40), long(48)];
  if (type !== BEGIN || (version & KIND_MASK) !== PLAIN)
    throw refused("a stream with properties, or of several datasets");
  if ((flags & CLONE) !== 0) throw refused("a stream whose base is of another dataset");
  const { to, from } = wanted;
  if (String(toGuid) !== to) throw refused(`snapshot ${toGuid} where ${to} was asked for`);
  if (String(fromGuid) !== (from ?? "0"))
    throw refused(
      `a difference to snapshot ${fromGuid} where ${from === undefined ? "all" : `one to ${from}`} was asked for`,
    );
}

/**
 * Rejects a copy's dataset if it has child datasets, or an explicit mountpoint that this host's agent did not set.
 * @param known the properties of the dataset and of its direct children
 * @throws QuorateError `MountpointNotInherited`, `UnexpectedChildren`
 */
export function requirePlainCopy(dataset: string, known: ReadonlyMap<string, Properties>): void {
  const mountpoint = known.get(dataset)?.get("mountpoint");
  const isOurs = isFileSystem(known.get(dataset)) && ["none", mountpointOf(dataset)].includes(mountpoint?.value ?? "");
  if ((mountpoint?.local === true && !isOurs) || mountpoint?.received === true) throw notInherited(dataset, mountpoint);
  const children = [...known.keys()].filter((name) => name.startsWith(`${dataset}/`));
  if (children.length === 0) return;
  throw new QuorateError(
    "UnexpectedChildren",
    `${dataset} is a copy and has datasets below it, which no agent makes: ${children.slice(0, 5).join(", ")}. Find out where they are from, and destroy or rename them`,
  );
}

/** @throws QuorateError `MountpointNotInherited` if the dataset's mountpoint was set by a received stream */
export function requireMountpointOfThisHost(dataset: string, properties: Properties): void {
  const mountpoint = properties.get("mountpoint");
  if (mountpoint?.received === true) throw notInherited(dataset, mountpoint);
}

function notInherited(dataset: string, { value, received }: { value: string; received?: boolean }): QuorateError {
  return new QuorateError(
    "MountpointNotInherited",
    `${dataset} has a mountpoint of its own (${value}), ${received === true ? "which came with a stream" : "set on this host"}; it is not used so. Find out why, then: zfs inherit mountpoint ${dataset}`,
  );
}

/** @throws QuorateError `NameTaken` when the dataset is a zvol in a storage of files, or the reverse. */
export function requireType(dataset: string, own: Properties | undefined, wanted: string): void {
  const type = own?.get("type")?.value ?? wanted;
  if (type !== wanted)
    throw new QuorateError(
      "NameTaken",
      `${dataset} is a ${type}, but its guest and the volumeFormat of its storage need a ${wanted}; correct the storage, or rename the dataset`,
    );
}
