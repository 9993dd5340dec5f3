/** Finds the files of a tar archive by their headers, so that disks are read in place and nothing is unpacked. */
import { open } from "node:fs/promises";
import { QuorateError } from "../../../lib/errors.ts";
import { requireSmall, textOf, unreadable } from "../files.ts";

const BLOCK = 512;
const MAX_HEADERS = 1000;

export interface Member {
  readonly start: number;
  readonly bytes: number;
}

export interface Archive {
  /** Regular files by name. */
  readonly members: ReadonlyMap<string, Member>;
  /** The text of the descriptors (.ovf) and checksum files (.mf). */
  readonly texts: ReadonlyMap<string, string>;
}

/** Indexes an OVA's tar archive, and reads its descriptor and checksum files. @throws QuorateError InvalidFile */
export async function readArchive(file: string): Promise<Archive> {
  await using handle = await open(file).catch(unreadable(file));
  const { size } = await handle.stat();
  const read = async (start: number, bytes: number) =>
    (await handle.read(Buffer.alloc(bytes), 0, bytes, start).catch(unreadable(file))).buffer;
  const [members, texts] = [new Map<string, Member>(), new Map<string, string>()];
  let extended: { path?: string | undefined; size?: string | undefined } = {};
  for (let [at, count] = [0, 0]; at === 0 || at < size; count++) {
    const header = await read(at, BLOCK);
    if (at > 0 && header.every((byte) => byte === 0)) break;
    if (!hasChecksum(header) || count >= MAX_HEADERS)
      throw new QuorateError(
        "InvalidFile",
        `${file} is no tar archive of an appliance, or is damaged at byte ${at}; give an OVA, and unpack it first if it is a zip or gzip file`,
      );
    const type = header.toString("latin1", 156, 157);
    const path =
      extended.path ??
      [header.toString("latin1", 257, 263) === "ustar\0" ? field(header, 345, 155) : "", field(header, 0, 100)]
        .filter(Boolean)
        .join("/");
    const [name, start, bytes] = [path.replace(/^\.\//, ""), at + BLOCK, Number(extended.size ?? sizeIn(header))];
    if (!(bytes >= 0 && start + bytes <= size))
      throw new QuorateError("InvalidFile", `${file} ends within ${name}; get it again`);
    const content = () => {
      requireSmall(`${name} in ${file}`, bytes);
      return read(start, bytes);
    };
    extended = {};
    // Extension headers for long names and large sizes: POSIX pax (x) and GNU (L).
    if (type === "x") extended = paxOf((await content()).toString());
    else if (type === "L") extended = { path: field(await content(), 0, bytes) };
    // Skip the `._NAME` metadata files that macOS adds.
    else if ((type === "0" || type === "\0") && !/(^|\/)\._/.test(name)) {
      members.set(name, { start, bytes });
      if (/\.(ovf|mf)$/i.test(name)) texts.set(name, textOf(await content()));
    }
    at = start + Math.ceil(bytes / BLOCK) * BLOCK;
  }
  return { members, texts };
}

function field(block: Buffer, start: number, length: number): string {
  return block.toString("utf8", start, start + length).split("\0")[0] ?? "";
}

/** Verifies a tar header's checksum: the sum of its bytes, with spaces in place of the checksum field. */
function hasChecksum(header: Buffer): boolean {
  const sum = header.reduce((total, byte, index) => total + (index >= 148 && index < 156 ? 32 : byte), 0);
  return sum === Number.parseInt(field(header, 148, 8), 8);
}

/** The size field of a tar header: octal, or binary for 8 GiB and more. */
function sizeIn(header: Buffer): number {
  return header[124] === 0x80 ? Number(header.readBigUInt64BE(128)) : Number.parseInt(field(header, 124, 12), 8);
}

function paxOf(records: string): { path: string | undefined; size: string | undefined } {
  return { path: /^[0-9]+ path=(.*)$/m.exec(records)?.[1], size: /^[0-9]+ size=([0-9]+)$/m.exec(records)?.[1] };
}
