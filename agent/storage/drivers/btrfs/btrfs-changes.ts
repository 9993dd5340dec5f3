import { addRange, type ByteRange, type ChangeParser } from "../change-stream.ts";

const MAGIC = Buffer.from("btrfs-stream\0\x01\0\0\0");
const [WRITE, CLONE, END, UPDATE_EXTENT] = [15, 16, 21, 22];
/** btrfs stream commands that change no data or names: snapshot, set/remove xattr, truncate, chmod, chown, utimes. */
const WITHOUT_DATA = new Set([2, 13, 14, 17, 18, 19, 20]);
const [SIZE, FILE_OFFSET, DATA, CLONE_LENGTH] = [4, 18, 19, 24];

/** Parses the changed ranges from `btrfs send --no-data -p`, which reports a punched hole as a write. */
export function* btrfsChanges(): ChangeParser {
  if (!(yield MAGIC.length).equals(MAGIC)) return undefined;
  const written: ByteRange[] = [];
  for (;;) {
    const header = yield 10;
    const type = header.readUInt16LE(4);
    const command = yield header.readUInt32LE(0);
    if (type === END) return { written, freed: [] };
    if (WITHOUT_DATA.has(type)) continue;
    if (type !== WRITE && type !== CLONE && type !== UPDATE_EXTENT) return undefined;
    let [offset, length] = [Number.NaN, Number.NaN];
    for (let at = 0; at < command.length; at += 4 + command.readUInt16LE(at + 2)) {
      const attribute = command.readUInt16LE(at);
      if (attribute === FILE_OFFSET) offset = Number(command.readBigUInt64LE(at + 4));
      if (attribute === SIZE || attribute === CLONE_LENGTH) length = Number(command.readBigUInt64LE(at + 4));
      if (attribute === DATA) length = command.readUInt16LE(at + 2);
    }
    if (Number.isNaN(offset + length)) return undefined;
    addRange(written, offset, length);
  }
}
