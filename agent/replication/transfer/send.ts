import type { ChildProcess } from "node:child_process";
import type { Clock } from "../../../clock.ts";
import { QuorateError } from "../../../errors.ts";
import type { VolumeStream } from "../target.ts";
import { childFailure, STALL_MS, stalled, watchChild, withinStall } from "./child.ts";
import type { Connection } from "./connection.ts";
import { endFrame, protocolError } from "./frames.ts";
import { refusal, resultIn, SILENCE_MS } from "./protocol.ts";
import { type Limit, RateLimit } from "./rate-limit.ts";

/**
 * Sends the output of the producing command, and waits until the receiver confirms that everything has arrived. If the receiver fails, sending
 * ends at once and its error is thrown. The producer has always ended afterwards.
 */
export async function sendStream(
  connection: Connection,
  stream: VolumeStream,
  clock: Clock,
  sharedLimit?: Limit,
): Promise<number> {
  const child = stream.produce();
  const { ended, kill } = watchChild(child);
  const stopAlive = connection.keepAlive();
  const stopped = new AbortController();
  try {
    const verdict = finalAnswer(connection);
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
    let bytes = 0;
    for await (const chunk of withStall(child)) {
      if (!Buffer.isBuffer(chunk)) throw new QuorateError("InternalError", "the producer's output has an encoding");
      await limit?.take(chunk.length, stopped.signal);
      await sharedLimit?.take(chunk.length, stopped.signal);
      await connection.sendData(chunk);
      bytes += chunk.length;
      stream.onBytes?.(chunk.length);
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
async function* withStall(child: ChildProcess): AsyncGenerator<unknown> {
  let timer: NodeJS.Timeout | undefined;
  const arm = () => {
    timer = setTimeout(() => child.stdout?.destroy(stalled("reading the volume")), STALL_MS);
  };
  try {
    arm();
    for await (const chunk of child.stdout ?? []) {
      clearTimeout(timer);
      yield chunk;
      arm();
    }
  } finally {
    clearTimeout(timer);
  }
}

async function finalAnswer(connection: Connection): Promise<void> {
  const frame = await connection.reader.next(SILENCE_MS);
  if (frame.type !== "message") throw protocolError("data to a sender");
  resultIn(frame.value);
}

/** The receiver's error, if it arrives within a moment. Else our own. */
async function receiverSaid(verdict: Promise<void>, own: unknown): Promise<unknown> {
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
