import { addRange, type ByteRange, type ChangeParser } from "../change-stream.ts";

const RECORD_BYTES = 312;
const MAGIC = 0x2f5bacbacn;
const [OBJECT, FREE_OBJECTS, WRITE, FREE, END, SPILL] = [1, 2, 3, 4, 5, 7];
/** ZFS object types, as numbered in a send stream. */
const [FILE, FOLDER, ZVOL] = [19, 20, 23];

/**
 * Parses a disk's changed byte ranges from a plain `zfs send -i` stream. If the dataset has files besides the disk,
 * their ranges are included, which only causes an overestimate.
 */
export function* zfsChanges(): ChangeParser {
  const begin = yield RECORD_BYTES;
  if (begin.readBigUInt64LE(8) !== MAGIC) return undefined;
  yield -begin.readUInt32LE(4);
  const written: ByteRange[] = [];
  const freed = new Map<number, ByteRange[]>();
  const noDisks = new Set<number>();
  for (;;) {
    const record = yield RECORD_BYTES;
    const long = (at: number) => Number(record.readBigUInt64LE(at));
    const [kind, object, type] = [record.readUInt32LE(0), long(8), record.readUInt32LE(16)];
    const isDisk = type === FILE || type === ZVOL;
    if (kind === OBJECT) {
      if (!isDisk) noDisks.add(object);
      yield -Math.ceil(record.readUInt32LE(28) / 8) * 8;
    } else if (kind === WRITE) {
      // A write to a directory may mean that the disk's image file was replaced, so its changed ranges are unknown.
      if (type === FOLDER) return undefined;
      if (isDisk) addRange(written, long(24), long(32));
      yield -long(32);
    } else if (kind === FREE) {
      const ranges = freed.getOrInsert(object, []);
      addRange(ranges, long(16), long(24));
    } else if (kind === SPILL) yield -long(16);
    else if (kind === END) return { written, freed: [...freed].flatMap(([of, all]) => (noDisks.has(of) ? [] : all)) };
    else if (kind !== FREE_OBJECTS) return undefined;
  }
}
