/**
 * A disk inside a tunnel. The first message has its size in `bytes`. Pairs of messages follow until the disk ends: the
 * length of a run of zeros, and the length of the data after it, with those data.
 */
import { once } from "node:events";
import type { Readable, Writable } from "node:stream";
import { QuorateError } from "../../lib/errors.ts";
import { readBytes, readMessage, sendMessage } from "./messages.ts";

/** All data begin at a multiple of this. It is the default cluster size of qcow2. */
export const CLUSTER_BYTES = 65_536;
const READ_BYTES = 32 * CLUSTER_BYTES;
const ZEROS = Buffer.alloc(CLUSTER_BYTES);

export interface SparseDisk {
  readonly bytes: number;
  /** Skips the hole at `offset`, if there is one. */
  nextData(offset: number): Promise<number>;
  read(offset: number, length: number): Promise<Buffer>;
}

export interface Extent {
  readonly offset: number;
  readonly data: Buffer;
}

/** @throws the reason of `signal`; QuorateError ConnectionLost */
export async function sendSparseDisk(tunnel: Writable, disk: SparseDisk, signal: AbortSignal): Promise<void> {
  const lost = new AbortController();
  const onClose = () => lost.abort(new QuorateError("ConnectionLost", "the user has disconnected"));
  if (tunnel.once("close", onClose).destroyed) onClose();
  const ended = AbortSignal.any([signal, lost.signal]);
  sendMessage(tunnel, { bytes: disk.bytes });
  let sent = 0;
  for await (const { offset, data } of extentsOf(disk)) {
    if (tunnel.writableNeedDrain) await once(tunnel, "drain", { signal: ended }).catch(() => {});
    ended.throwIfAborted();
    sendMessage(tunnel, { bytes: offset - sent });
    sendMessage(tunnel, { bytes: data.length });
    if (data.length > 0) tunnel.write(data);
    sent = offset + data.length;
  }
}

/** The runs of clusters that are not all zeros. A read that ends with zeros yields an empty extent, as progress. */
async function* extentsOf(disk: SparseDisk): AsyncGenerator<Extent> {
  for (let offset = 0; offset < disk.bytes; offset += READ_BYTES) {
    const next = await disk.nextData(offset);
    offset = next - (next % CLUSTER_BYTES);
    const data = await disk.read(offset, Math.min(READ_BYTES, disk.bytes - offset));
    let start = 0;
    for (let at = 0; at < data.length; at += CLUSTER_BYTES) {
      const cluster = data.subarray(at, at + CLUSTER_BYTES);
      if (!cluster.equals(ZEROS.subarray(0, cluster.length))) continue;
      if (at > start) yield { offset: offset + start, data: data.subarray(start, at) };
      start = at + cluster.length;
    }
    yield { offset: offset + start, data: data.subarray(start) };
  }
}

/** Reads what follows the disk's size. @throws QuorateError the same errors as `readMessage` */
export async function* readExtents(tunnel: Readable, diskBytes: number): AsyncGenerator<Extent> {
  for (let offset = 0; offset < diskBytes;) {
    offset += await readMessage(tunnel);
    const bytes = await readMessage(tunnel);
    if (bytes > READ_BYTES || offset + bytes > diskBytes || (bytes > 0 && offset % CLUSTER_BYTES !== 0))
      throw new QuorateError("ProtocolError", "the agent sent an invalid part of the disk; use its release's plugin");
    const chunks: Buffer[] = [];
    for await (const chunk of readBytes(tunnel, bytes)) chunks.push(chunk);
    yield { offset, data: Buffer.concat(chunks) };
    offset += bytes;
  }
}
