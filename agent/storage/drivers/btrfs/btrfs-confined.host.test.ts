/** Streams that `btrfs send` never writes, for a volume that may have devices and links. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { btrfsMissing, type StorageHost, startBtrfsNode } from "../testing/index.ts";
import { openStorage } from "../testing/open-storage.ts";

const [SUBVOL, MKFILE, MKNOD, SYMLINK, WRITE, CLONE, END] = [1, 3, 5, 8, 15, 16, 21];
const [UUID, CTRANSID, INO, MODE, RDEV, PATH, PATH_LINK, FILE_OFFSET, DATA] = [1, 2, 3, 5, 8, 15, 17, 18, 19];
const [CLONE_UUID, CLONE_CTRANSID, CLONE_PATH, CLONE_OFFSET, CLONE_LEN] = [20, 21, 22, 23, 24];
const STORAGE = { name: "tank", type: "Btrfs", path: "/run/pool/guests" } as const;

function command(type: number, attributes: Record<number, string | number | Buffer>): Buffer {
  const parts = Object.entries(attributes).flatMap(([key, value]) => {
    const bytes = Buffer.from(typeof value === "number" ? Buffer.from(BigUint64Array.of(BigInt(value)).buffer) : value);
    return [Buffer.from(Uint16Array.of(Number(key), bytes.length).buffer), bytes];
  });
  const whole = Buffer.concat([Buffer.alloc(10), ...parts]);
  whole.writeUInt32LE(whole.length - 10, 0);
  whole.writeUInt16LE(type, 4);
  let crc32c = 0;
  for (const byte of whole) {
    crc32c ^= byte;
    for (let bit = 0; bit < 8; bit++) crc32c = (crc32c >>> 1) ^ (crc32c & 1 ? 0x82f63b78 : 0);
  }
  whole.writeInt32LE(crc32c, 6);
  return whole;
}

describe("the stream of a file system", { skip: btrfsMissing() }, () => {
  let machine: StorageHost;
  before(async () => {
    machine = await startBtrfsNode(2 ** 28);
    await machine.host.run("sh", ["-ec", `head -c 4096 /dev/urandom >${STORAGE.path}/other`], { timeoutMs: 60_000 });
  });
  after(() => machine?.[Symbol.asyncDispose]());

  async function receive(commands: (uuid: Buffer) => Buffer[]): Promise<void> {
    const to = randomUUID();
    const uuid = Buffer.from(to.replaceAll("-", ""), "hex");
    const begin = command(SUBVOL, { [PATH]: "quorate-100-2-20261121T000000Z", [UUID]: uuid, [CTRANSID]: 1 });
    const input = Buffer.concat([Buffer.from("btrfs-stream\0\x01\0\0\0"), begin, ...commands(uuid), command(END, {})]);
    const { replication = assert.fail() } = openStorage(machine.host, STORAGE);
    const receiving = await replication.receive({ vmid: 100, volume: "root" }, { to, isFileSystem: true });
    receiving.check(input);
    await machine.host.run(receiving.command.command, receiving.command.args, { timeoutMs: 60_000, input });
  }

  it("makes a device, but cannot write to it", async () => {
    const devNull = command(MKNOD, { [PATH]: "device", [INO]: 257, [MODE]: 0o020600, [RDEV]: 0x103 });
    await receive(() => [devNull]);
    const write = command(WRITE, { [PATH]: "device", [FILE_OFFSET]: 0, [DATA]: "x" });
    await assert.rejects(
      receive(() => [devNull, write]),
      /Permission denied/,
    );
  });

  it("makes a link, but cannot clone through it", async () => {
    const link = command(SYMLINK, { [PATH]: "link", [INO]: 257, [PATH_LINK]: "../../../../other" });
    await receive(() => [link]);
    const clone = (uuid: Buffer) =>
      command(CLONE, {
        [PATH]: "loot",
        [FILE_OFFSET]: 0,
        [CLONE_LEN]: 4096,
        [CLONE_UUID]: uuid,
        [CLONE_CTRANSID]: 1,
        [CLONE_PATH]: "link",
        [CLONE_OFFSET]: 0,
      });
    const file = command(MKFILE, { [PATH]: "loot", [INO]: 258 });
    await assert.rejects(
      receive((uuid) => [link, file, clone(uuid)]),
      /Too many levels of symbolic links/,
    );
  });
});
