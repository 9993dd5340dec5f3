/** Builds the 1.44 MB FAT12 image with a machine's cloud-init files, which Red Hat's qemu-img cannot do. Pure. */

const SECTOR = 512;
const SECTORS = 2880;
const FAT_SECTORS = 9;
const ROOT_ENTRIES = 224;
const ENTRY = 32;
const MEDIA = 0xf0;
const ROOT_AT = (1 + 2 * FAT_SECTORS) * SECTOR;
const DATA_AT = ROOT_AT + ROOT_ENTRIES * ENTRY;
/** FAT numbers its data clusters from 2. On this floppy, a cluster is one sector. */
const FIRST_CLUSTER = 2;
const END_OF_CHAIN = 0xfff;
const ATTRIBUTES = { label: 0x08, longName: 0x0f, file: 0x20 };
/** The byte offsets of the characters in a long-name directory entry. */
const NAME_OFFSETS = [1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30];
/** The date of every file, 1 January 1980 in FAT encoding. It is fixed, so that the image is reproducible. */
const DATE = (1 << 5) | 1;

/** Builds a FAT12 floppy image that contains `files`. @throws RangeError if they do not fit */
export function floppyOf(label: string, files: ReadonlyMap<string, Buffer>): Buffer {
  const image = Buffer.alloc(SECTORS * SECTOR);
  const entries = [shortEntry(label, ATTRIBUTES.label)];
  const chain = [0xf00 | MEDIA, END_OF_CHAIN];
  for (const [index, [name, content]] of [...files].entries()) {
    const first = chain.length;
    image.set(content, DATA_AT + (first - FIRST_CLUSTER) * SECTOR);
    for (let left = content.length; left > 0; left -= SECTOR)
      chain.push(left > SECTOR ? chain.length + 1 : END_OF_CHAIN);
    const entry = shortEntry(`FILE~${index + 1}`, ATTRIBUTES.file);
    entry.writeUInt16LE(content.length === 0 ? 0 : first, 26);
    entry.writeUInt32LE(content.length, 28);
    entries.push(...longEntries(name, entry), entry);
  }
  image.set(bootSector(label));
  const table = allocationTable(chain);
  for (const copy of [0, 1]) image.set(table, (1 + copy * FAT_SECTORS) * SECTOR);
  image.subarray(ROOT_AT, DATA_AT).set(Buffer.concat(entries));
  return image;
}

function bootSector(label: string): Buffer {
  const sector = Buffer.alloc(SECTOR);
  // If the BIOS tries to boot from this floppy, this x86 code calls INT 18h to move on to the next boot device.
  sector.set([0xeb, 0x3c, 0x90]);
  sector.set([0xcd, 0x18], 62);
  sector.write("MSWIN4.1", 3);
  sector.writeUInt16LE(SECTOR, 11);
  sector.writeUInt8(1, 13); // sectors in a cluster
  sector.writeUInt16LE(1, 14); // reserved sectors
  sector.writeUInt8(2, 16); // allocation tables
  sector.writeUInt16LE(ROOT_ENTRIES, 17);
  sector.writeUInt16LE(SECTORS, 19);
  sector.writeUInt8(MEDIA, 21);
  sector.writeUInt16LE(FAT_SECTORS, 22);
  sector.writeUInt16LE(18, 24); // sectors in a track
  sector.writeUInt16LE(2, 26); // heads
  sector.writeUInt8(0x29, 38); // a serial number and a label follow
  sector.writeUInt32LE(0xc1da7a00, 39);
  sector.write(`${label.padEnd(11)}FAT12   `, 43);
  sector.set([0x55, 0xaa], 510);
  return sector;
}

/** Packs the FAT12 table, in which two entries share three bytes. */
function allocationTable(chain: readonly number[]): Buffer {
  const table = Buffer.alloc(FAT_SECTORS * SECTOR);
  for (let i = 0; i < chain.length; i += 2)
    table.writeUIntLE((chain[i] ?? 0) | ((chain[i + 1] ?? 0) << 12), i * 1.5, 3);
  return table;
}

function shortEntry(name: string, attributes: number): Buffer {
  const entry = Buffer.alloc(ENTRY);
  entry.write(name.padEnd(11));
  entry.writeUInt8(attributes, 11);
  entry.writeUInt16LE(DATE, 24);
  return entry;
}

/** A file's long-name directory entries. They precede its short entry, last part first. */
function longEntries(name: string, short: Buffer): Buffer[] {
  const checksum = short.subarray(0, 11).reduce((sum, byte) => (((sum & 1) << 7) + (sum >> 1) + byte) & 0xff, 0);
  const count = Math.ceil(name.length / NAME_OFFSETS.length);
  const padded = `${name}\0`.padEnd(count * NAME_OFFSETS.length, "\uffff");
  return Array.from({ length: count }, (_, part) => {
    const entry = Buffer.alloc(ENTRY);
    entry.writeUInt8((part + 1) | (part === count - 1 ? 0x40 : 0), 0);
    entry.writeUInt8(ATTRIBUTES.longName, 11);
    entry.writeUInt8(checksum, 13);
    for (const [i, offset] of NAME_OFFSETS.entries())
      entry.writeUInt16LE(padded.charCodeAt(part * NAME_OFFSETS.length + i), offset);
    return entry;
  }).reverse();
}
