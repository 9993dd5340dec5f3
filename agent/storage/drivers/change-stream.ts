import type { Host } from "../../host/index.ts";
import type { Command } from "./replication-storage.ts";

export type ByteRange = readonly [offset: number, length: number];

/** Byte ranges that may differ between two snapshots of a disk. They omit a resize, and may exceed the disk's end. */
export interface Changes {
  readonly written: readonly ByteRange[];
  /** Ranges that read as zeros in the newer snapshot, and possibly in the older one too. */
  readonly freed: readonly ByteRange[];
}

/**
 * A parser of send streams. It yields the number of bytes to read next, or a negative number to skip bytes.
 * @returns undefined unless it fully understands the stream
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

/** Runs a send command and parses its output. A truncated stream lacks the end marker, and yields undefined. */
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

/** Appends a range, merging it with the previous one if they are adjacent. */
export function addRange(ranges: ByteRange[], offset: number, length: number): void {
  const last = ranges.at(-1);
  if (last !== undefined && last[0] + last[1] === offset) ranges[ranges.length - 1] = [last[0], last[1] + length];
  else ranges.push([offset, length]);
}
