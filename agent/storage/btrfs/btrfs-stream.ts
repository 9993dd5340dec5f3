/** The beginning of what `btrfs send` writes. Source: "Send stream format" in the documentation of btrfs. */
import { QuorateError } from "../../../errors.ts";
import { makerOf, timeInName, type VolumeId } from "../names.ts";
import type { StreamOf } from "../replication-storage.ts";

/** Holds the first command, with the longest name of a snapshot. */
export const STREAM_HEAD_BYTES = 160;

const MAGIC = "btrfs-stream\0";
/** After the magic and the version: its length, its type and a checksum, then its attributes. */
const FIRST_COMMAND = 17;
const ATTRIBUTES = FIRST_COMMAND + 10;
const [WHOLE, DIFFERENCE] = [1, 2];
const [UUID, PATH, BASE_UUID] = [1, 15, 20];

/**
 * Accepts only a stream that begins the requested snapshot, on the requested base.
 * @returns the name of the snapshot
 * @throws QuorateError StreamRefused
 */
export function requireStreamOf(id: VolumeId, { from, to }: StreamOf, head: Buffer): string {
  const refused = (what: string) =>
    new QuorateError("StreamRefused", `the source sent ${what}. Is the agent of the source what it should be?`);
  if (head.length < ATTRIBUTES || head.toString("latin1", 0, MAGIC.length) !== MAGIC)
    throw refused("what is no stream of btrfs");
  const end = ATTRIBUTES + head.readUInt32LE(FIRST_COMMAND);
  if (end > head.length) throw refused("a stream that does not begin with a snapshot");
  const attributes = new Map<number, Buffer>();
  for (let at = ATTRIBUTES; at + 4 <= end; at += 4 + head.readUInt16LE(at + 2))
    attributes.set(head.readUInt16LE(at), head.subarray(at + 4, at + 4 + head.readUInt16LE(at + 2)));
  const is = (attribute: number, uuid: string | undefined) =>
    attributes.get(attribute)?.toString("hex") === uuid?.replaceAll("-", "");
  const isKind = head.readUInt16LE(FIRST_COMMAND + 4) === (from === undefined ? WHOLE : DIFFERENCE);
  if (!isKind || !is(UUID, to) || !is(BASE_UUID, from)) throw refused(`another snapshot or base than that of ${to}`);
  const name = attributes.get(PATH)?.toString() ?? "";
  if (makerOf(id, name) !== undefined && !Number.isNaN(timeInName(name))) return name;
  throw refused(`a snapshot named ${JSON.stringify(name)}`);
}
