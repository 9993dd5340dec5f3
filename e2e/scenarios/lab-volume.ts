import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { type LabHost, waitFor } from "../lab/index.ts";

/** The storages of every lab host, for `Cluster.spec.storages`. */
export const STORAGES = [
  { name: "tank", type: "ZFS", dataset: "tank/guests" },
  { name: "trees", type: "Btrfs", path: "/srv/btrfs" },
] as const;

export const BLOCK_BYTES = 128 * 1024;
const ZEROS = Buffer.alloc(BLOCK_BYTES);
const PATIENT = { timeoutMs: 180_000 };
/** ZFS in user space shows a snapshot only as a clone. This one is outside of the storage. */
const CLONE = "tank/look";

/** Fills the host's btrfs with files `N.filler`, without writing them. @param sizes of the pieces, the largest first */
export async function fillBtrfs(host: LabHost, sizes: string): Promise<void> {
  const fill = `n=0; for size in ${sizes}; do while fallocate -l $size $n.filler; do n=$((n + 1)); done; rm $n.filler; sync -f .; done`;
  await host.run("sh", ["-c", `cd /srv/btrfs; ${fill}`], PATIENT);
}

/** Inspects a guest's `root` volume and its copies with the hosts' tools, independently of the agent. */
export class LabVolume {
  readonly isZfs: boolean;
  /** Its dataset or folder. */
  readonly place: string;
  /** The file that the guest writes. */
  readonly disk: string;
  readonly #name: string;

  constructor(storage: (typeof STORAGES)[number]["name"], vmid: number) {
    this.#name = `vm-${vmid}-root`;
    this.isZfs = storage === "tank";
    this.place = `${this.isZfs ? "tank/guests" : "/srv/btrfs"}/${this.#name}`;
    this.disk = this.isZfs ? `/srv/tank/${this.#name}/disk.raw` : `${this.place}/live/disk.raw`;
  }

  /** Whether the host is receiving a stream of this volume. */
  async arrivesOn(host: LabHost): Promise<boolean> {
    const pattern = `^[^ ]*(zfs|btrfs) receive .*${this.#name}`;
    return (await host.run("pgrep", ["-f", pattern], { exitCodes: [0, 1] })).exitCode === 0;
  }

  /** The names of Quorate's snapshots that are visible on the host. */
  async snapshots(host: LabHost): Promise<string[]> {
    const options = { ...PATIENT, exitCodes: [0, 1, 2] };
    const listed = this.isZfs
      ? await host.output("zfs", ["list", "-H", "-o", "name", "-t", "snapshot", "-r", this.place], options)
      : await host.output("ls", [`${this.place}/versions`], options);
    return listed.match(/quorate-\S+/g) ?? [];
  }

  /** A checksum of the disk in a snapshot. @param stride one of so many blocks is read */
  async digest(host: LabHost, snapshot: string, stride = 1): Promise<string> {
    if (!this.isZfs) return digestOf(await host.livePath(`${this.place}/versions/${snapshot}/disk.raw`), stride);
    // The clone stays busy briefly after its last use.
    const isGone = async () => {
      const { exitCode, stderr } = await host.run("zfs", ["destroy", CLONE], { ...PATIENT, exitCodes: [0, 1] });
      return exitCode === 0 || stderr.includes("does not exist");
    };
    const destroy = () => waitFor(isGone, PATIENT.timeoutMs, `the end of ${CLONE}`, { ignoreErrors: false });
    // A reset of the host may have left one.
    await destroy();
    const properties = ["-o", "readonly=on", "-o", "mountpoint=/run/look"];
    await host.run("zfs", ["clone", ...properties, `${this.place}@${snapshot}`, CLONE], PATIENT);
    try {
      return await digestOf(await host.livePath("/run/look/disk.raw"), stride);
    } finally {
      await destroy();
    }
  }

  /**
   * Asserts that each snapshot on the target equals the source's, unless a run removes it meanwhile.
   * @returns the names of the compared snapshots
   */
  async requireWhole(source: LabHost, target: LabHost, stride = 1): Promise<string[]> {
    const compared: string[] = [];
    for (const name of await this.snapshots(target)) {
      try {
        const what = `${name} on ${target.name} differs from that on ${source.name}`;
        assert.equal(await this.digest(target, name, stride), await this.digest(source, name, stride), what);
        compared.push(name);
      } catch (error) {
        const lists = await Promise.all([this.snapshots(source), this.snapshots(target)]);
        if (lists.every((list) => list.includes(name))) throw error;
      }
    }
    return compared;
  }
}

async function digestOf(path: string, stride: number): Promise<string> {
  await using file = await open(path);
  const { size } = await file.stat();
  const hash = createHash("sha256");
  const block = Buffer.alloc(BLOCK_BYTES);
  for (let at = 0; at < size; at += stride * BLOCK_BYTES) {
    assert.equal((await file.read(block, 0, BLOCK_BYTES, at)).bytesRead, BLOCK_BYTES);
    if (!block.equals(ZEROS)) hash.update(`${at}`).update(block);
  }
  return `${size} ${hash.digest("hex")}`;
}
