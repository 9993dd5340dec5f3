import type { ExpectedStream, Receiving, StorageDriver } from "../storage/drivers/index.ts";
import type { Grant, Sender } from "./grant.ts";
import type { MirrorParts } from "./parts.ts";
import { driverOf, notAccepted, type SizedVolume } from "./volumes.ts";

/** Allowed ratio of stream length to volume size. With 4 KiB blocks, a stream is 8 % longer than its data. */
const OVERHEAD = 1.25;
/** A container volume's stream may be this many times its size, due to on-disk compression and per-file metadata. */
const FILES_OVERHEAD = 16;
const SLACK_BYTES = 4 * 1024 * 1024;

/** Aborts and discards a peer's stream when it exceeds its volume's size or the peer's remaining quota. */
export class Quota {
  readonly #parts: MirrorParts;
  /** The streams that peers are sending to this node, with the bytes received so far. */
  readonly #streams = new Set<{ readonly peer: string; bytes: number }>();

  constructor(parts: MirrorParts) {
    this.#parts = parts;
  }

  /** The volume's storage driver, with `receive` limited by the sender's quota. */
  within(sender: Sender, grant: Grant, volume: SizedVolume): StorageDriver {
    const driver = driverOf(this.#parts, volume);
    const receive = (_: unknown, stream: ExpectedStream) => this.#receive(sender, grant, volume, stream);
    return overriding(driver, { replication: overriding(driver.replication, { receive }) });
  }

  async #receive(
    { peer, name }: Sender,
    grant: Grant,
    volume: SizedVolume,
    stream: ExpectedStream,
  ): Promise<Receiving> {
    const { replication } = driverOf(this.#parts, volume);
    const leftBytes =
      grant.quotaBytes === undefined ? Infinity : grant.quotaBytes - (await usedBy(grant.volumes, this.#parts));
    const mostBytes = volume.sizeBytes * (stream.isFileSystem ? FILES_OVERHEAD : OVERHEAD) + SLACK_BYTES;
    const what = `volume "${volume.volume}" of guest "${name}"`;
    if (leftBytes <= 0) throw notAccepted(peer, `more data for ${what}`, "room");
    const receiving = await replication.receive(volume, stream);
    const counted = { peer, bytes: 0 };
    let isRefused = false;
    const count = ({ length }: Buffer) => {
      this.#streams.add(counted);
      counted.bytes += length;
      const ofPeer = [...this.#streams].reduce((sum, each) => sum + (each.peer === peer ? each.bytes : 0), 0);
      isRefused = counted.bytes > mostBytes || ofPeer > leftBytes;
      if (counted.bytes > mostBytes)
        throw notAccepted(peer, `more for ${what} than its size, ${volume.sizeBytes} bytes`, "room");
      if (isRefused) throw notAccepted(peer, `more than ${leftBytes} further bytes for ${what}`, "room");
    };
    return {
      ...receiving,
      check: (head) => {
        count(head);
        receiving.check(head);
      },
      checkMore: (piece) => {
        count(piece);
        receiving.checkMore?.(piece);
      },
      commit: (arrival) => receiving.commit(arrival).finally(() => this.#streams.delete(counted)),
      discard: async () => {
        this.#streams.delete(counted);
        await receiving.discard();
        // If the stream exceeded the quota, free its resumable partial data by starting and discarding a new receive.
        const { resumes: _, ...fromScratch } = stream;
        if (isRefused) await (await replication.receive(volume, fromScratch)).discard();
      },
    };
  }
}

/** The bytes that the volumes use on this node, including recovery points, which a peer's rollbacks can create. */
export async function usedBy(
  volumes: readonly Pick<SizedVolume, "vmid" | "volume" | "storage">[],
  parts: MirrorParts,
): Promise<number> {
  let sum = 0;
  for (const [, group] of Map.groupBy(volumes, ({ storage }) => storage)) {
    if (group[0] === undefined) continue;
    const { replication, recoveryPoints } = driverOf(parts, group[0]);
    for (const volume of group) sum += (await replication.usedBytes?.(volume)) ?? 0;
    for (const { volume, bytes } of (await recoveryPoints?.list()) ?? [])
      if (volume.vmid === group[0].vmid) sum += bytes;
  }
  return sum;
}

/** A proxy of `target` with some members replaced. Methods stay bound to `target`. */
function overriding<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get: (_, key) => {
      const member: unknown = Reflect.get(members, key) ?? Reflect.get(target, key);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
