import type { Host } from "../host/index.ts";
import type { Command } from "./replication-storage.ts";

export type ByteRange = readonly [offset: number, length: number];

/**
 * Outside of these ranges, two versions of a disk have the same bytes, as far as both reach. A range may go beyond the
 * end.
 */
export interface Changes {
  readonly written: readonly ByteRange[];
  /** Zeros in the newer version. They may have been zeros before. */
  readonly freed: readonly ByteRange[];
}

/**
 * Yields how many bytes it needs next, negative for those that it passes over.
 * @returns undefined if it does not understand the stream for certain
 */
export type ChangeParser = Generator<number, Changes | undefined, Buffer>;

export async function parseChanges(parser: ChangeParser, stream: AsyncIterable<Buffer>): Promise<Changes | undefined> {
  let step = parser.next();
  let parts: Buffer[] = [];
  let have = 0;
  for await (const piece of stream) {
    let at = 0;
    while (step.done !== true) {
      const part = piece.subarray(at, at + Math.abs(step.value) - have);
      at += part.length;
      have += part.length;
      if (step.value > 0) parts.push(part);
      if (have < Math.abs(step.value)) break;
      step = parser.next(Buffer.concat(parts));
      [parts, have] = [[], 0];
    }
    if (step.done === true) return step.value;
  }
  return undefined;
}

/** Parses the stream of a command. Streams have an end mark, so one that was cut gives no answer. */
export async function changesFrom(
  host: Host,
  { command, args }: Command,
  parser: ChangeParser,
  signal: AbortSignal,
): Promise<Changes | undefined> {
  const child = host.spawn(command, args, { stdio: ["ignore", "pipe", "ignore"], signal });
  const ended = new Promise((resolve) => child.on("error", resolve).on("close", resolve));
  const changes = child.stdout && (await parseChanges(parser, child.stdout));
  await ended;
  signal.throwIfAborted();
  return changes ?? undefined;
}

/** Joins it to the last one where they touch, as most do. */
export function addRange(ranges: ByteRange[], offset: number, length: number): void {
  const last = ranges.at(-1);
  if (last !== undefined && last[0] + last[1] === offset) ranges[ranges.length - 1] = [last[0], last[1] + length];
  else ranges.push([offset, length]);
}
