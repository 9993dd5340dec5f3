import type { ChildProcess } from "node:child_process";
import type { Clock } from "../../../clock.ts";
import { QuorateError } from "../../../errors.ts";
import type { VolumeStream } from "../target.ts";
import { Batches } from "./batches.ts";
import { childFailure, STALL_MS, stalled, watchChild, withinStall } from "./child.ts";
import { BLOCK_BYTES, type Compression, Compressor } from "./compression.ts";
import type { Connection } from "./connection.ts";
import { endFrame, protocolError } from "./frames.ts";
import { refusal, resultIn, SILENCE_MS } from "./protocol.ts";
import { type Limit, RateLimit } from "./rate-limit.ts";

/** Under a limit, a larger burst would delay what shares the link, such as the token of corosync. */
const LIMITED_BLOCK_BYTES = 64 * 1024;

/**
 * Sends the output of the producing command, and waits until the receiver confirms that everything has arrived. If the receiver fails, sending
 * ends at once and its error is thrown. The producer has always ended afterwards.
 */
export async function sendStream(
  connection: Connection,
  stream: VolumeStream,
  clock: Clock,
  sharedLimit?: Limit,
  compression: Compression = "None",
): Promise<number> {
  const compressor = new Compressor(compression, clock);
  const child = stream.produce();
  const { ended, kill } = watchChild(child);
  const stopAlive = connection.keepAlive();
  const stopped = new AbortController();
  try {
    const verdict = finalAnswer(connection, compressor);
    verdict.catch(() => {});
    const sent = produce();
    sent.catch(() => {});
    // The receiver's own error comes first: it explains why sending failed.
    const bytes = await Promise.race([sent, verdict.then(() => sent)]).catch(async (error: unknown) => {
      throw await receiverSaid(verdict, error);
    });
    await verdict;
    return bytes;
  } finally {
    stopped.abort();
    stopAlive();
    await kill();
  }

  async function produce(): Promise<number> {
    const limit = stream.bytesPerSecond === undefined ? undefined : new RateLimit(stream.bytesPerSecond, clock);
    const send = async (onWire: Buffer, isCompressed: boolean) => {
      await limit?.take(onWire.length, stopped.signal);
      await sharedLimit?.take(onWire.length, stopped.signal);
      await connection.sendData(onWire, isCompressed);
    };
    let bytes = 0;
    for await (const block of blocksOf(child, (limit ?? sharedLimit) ? LIMITED_BLOCK_BYTES : BLOCK_BYTES)) {
      await compressor.pass(block, send);
      bytes += block.length;
      stream.onBytes?.(block.length);
    }
    const end = await withinStall("ending the stream", ended);
    if (end.code !== 0) {
      const failure = stream.failure(childFailure(`sending ${stream.volume.volume}`, end));
      await connection.send(refusal(failure)).catch(() => {});
      throw failure;
    }
    await connection.sendFrame(endFrame);
    return bytes;
  }
}

/** The child's output. A child that is silent for too long counts as failed: if it waits for a hung disk, no kill can end it. */
async function* blocksOf({ stdout }: ChildProcess, mostBytes: number): AsyncGenerator<Buffer> {
  if (!stdout) return;
  const batches = new Batches(stdout);
  for (;;) {
    const batch = await batches.next(STALL_MS, () => stalled("reading the volume"));
    if (batch === undefined) return;
    for (let at = 0; at < batch.length; at += mostBytes) yield batch.subarray(at, at + mostBytes);
  }
}

async function finalAnswer(connection: Connection, compressor: Compressor): Promise<unknown> {
  for (;;) {
    const frame = await connection.reader.next(SILENCE_MS);
    if (frame.type !== "message") throw protocolError("data to a sender");
    const { waits } = (frame.value ?? {}) as { waits?: unknown };
    if (typeof waits !== "boolean") return resultIn(frame.value);
    compressor.receiverWaits = waits;
  }
}

/** The receiver's error, if it arrives within a moment. Else our own. */
async function receiverSaid(verdict: Promise<unknown>, own: unknown): Promise<unknown> {
  if (!(own instanceof QuorateError && own.reason === "ConnectionLost")) return own;
  let timer: NodeJS.Timeout | undefined;
  const moment = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, 2_000);
  });
  try {
    await Promise.race([verdict, moment]);
    return own;
  } catch (error) {
    return error;
  } finally {
    clearTimeout(timer);
  }
}
