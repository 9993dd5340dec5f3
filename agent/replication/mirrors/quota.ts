import type { ExpectedStream, Receiving, StorageDriver } from "../../storage/drivers/index.ts";
import type { Grant, Sender } from "./grant.ts";
import type { MirrorParts } from "./parts.ts";
import { driverOf, notAccepted, type SizedVolume } from "./volumes.ts";

/** A stream is longer than its data: with blocks of 4 KiB, by 8 %. */
const OVERHEAD = 1.25;
/** The files of a container may be stored compressed, and each has its own records in a stream. */
const FILES_OVERHEAD = 16;
const SLACK_BYTES = 4 * 1024 * 1024;

/**
 * Ends a peer's stream when it is longer than its volume, or than the room that the peer has left. Nothing of it stays.
 */
export class Quota {
  readonly #parts: MirrorParts;
  /** The streams that are under way on this node. */
  readonly #streams = new Set<{ readonly peer: string; bytes: number }>();

  constructor(parts: MirrorParts) {
    this.#parts = parts;
  }

  /** The storage of the volume, as this sender may use it. */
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
        // A stream that begins anew drops what was kept for resuming.
        const { resumes: _, ...fromScratch } = stream;
        if (isRefused) await (await replication.receive(volume, fromScratch)).discard();
      },
    };
  }
}

/** The room that these volumes take on this node, with their recovery points: a peer can have those made. */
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

/** The target's own methods keep their `this`. */
function overriding<T extends object>(target: T, members: Partial<T>): T {
  return new Proxy(target, {
    get: (_, key) => {
      const member: unknown = Reflect.get(members, key) ?? Reflect.get(target, key);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}
