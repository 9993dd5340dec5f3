/**
 * The protocol inside a tunnel. A message is a line of JSON, which may announce raw bytes that follow it. The agent
 * sends the first message: `{}` or an error.
 *
 * - Serial, VNC: raw bytes follow in both directions. With `replay`, the first message announces the tail of the
 *   console log, which precedes them.
 * - Export: the agent sends a disk (see `sparse-disk.ts`), and `{}` when it has closed the snapshot.
 * - Usage: see `usage.ts`.
 * - Log: the agent sends `{bytes}` and the log. With `follow`, it sends further such messages as the log grows.
 * - Upload: the user sends `{bytes}` and the file. The agent answers `{}` when the image is stored, or an error at any
 *   time.
 * - Exec: typed frames ("pieces"). The user sends the request as JSON, then input, ended by an empty piece. The agent
 *   sends output, and finally the exit code. If the request has `followsSize`, the agent first sends an empty `Size`.
 *   Only then may the user send terminal sizes, as `ROWS COLUMNS`.
 */
import type { Readable, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type ErrorClass, QuorateError } from "../../lib/errors.ts";

const MAX_LINE_BYTES = 16 * 1024;
/** How many trailing bytes of a log are searched for in a newer version of it, to find where new output begins. */
const OVERLAP_BYTES = 4096;

interface Message {
  readonly bytes?: number;
  readonly error?: { readonly class: ErrorClass; readonly reason: string; readonly message: string };
}

export function sendMessage(tunnel: Writable, message: Message): void {
  tunnel.write(`${JSON.stringify(message)}\n`);
}

export function sendError(tunnel: Writable, error: QuorateError): void {
  sendMessage(tunnel, { error: { class: error.class, reason: error.reason, message: error.message.slice(0, 2000) } });
}

/**
 * @returns the number of raw bytes that follow the message
 * @throws QuorateError the error that the message carries, ConnectionLost, ProtocolError
 */
export async function readMessage(tunnel: Readable): Promise<number> {
  let line = Buffer.alloc(0);
  while (!line.includes("\n") && line.length < MAX_LINE_BYTES) line = Buffer.concat([line, await readSome(tunnel, 1)]);
  const { bytes = 0, error } = parsed(line);
  if (error !== undefined) throw new QuorateError(error, String(error.message));
  if (!Number.isSafeInteger(bytes) || bytes < 0) throw unreadable();
  return bytes;
}

/** Reads exactly `bytes` bytes. @throws QuorateError ConnectionLost */
export async function* readBytes(tunnel: Readable, bytes: number): AsyncGenerator<Buffer> {
  for (let left = bytes; left > 0;) {
    const chunk = await readSome(tunnel, left);
    left -= chunk.length;
    yield chunk;
  }
}

const PIECES = ["Request", "Input", "Output", "Errors", "ExitCode", "Size"] as const;
const MAX_PIECE_BYTES = 1024 * 1024;

type PieceKind = (typeof PIECES)[number];

/** Sends a frame whose first byte is its kind. Resolves when it has been written, or the tunnel has closed. */
export function sendFrame(tunnel: Writable, kind: PieceKind, data: Buffer | string): Promise<void> {
  const piece = Buffer.concat([Buffer.of(PIECES.indexOf(kind)), Buffer.from(data)]);
  sendMessage(tunnel, { bytes: piece.length });
  return new Promise((resolve) => tunnel.write(piece, () => resolve()));
}

/** Reads one frame that `sendFrame` wrote. @throws QuorateError the same errors as `readMessage` */
export async function readFrame(tunnel: Readable): Promise<{ kind: PieceKind; data: Buffer }> {
  const bytes = await readMessage(tunnel);
  if (bytes > MAX_PIECE_BYTES) throw unreadable();
  const piece = await buffer(readBytes(tunnel, bytes));
  const kind = PIECES[piece[0] ?? -1];
  if (kind === undefined) throw unreadable();
  return { kind, data: piece.subarray(1) };
}

/** The output added between two reads of a log, whose start may have been trimmed. All of `log` if none overlaps. */
export function newInLog(before: Buffer, log: Buffer): Buffer {
  if (log.subarray(0, before.length).equals(before)) return log.subarray(before.length);
  const end = before.subarray(-OVERLAP_BYTES);
  const at = log.lastIndexOf(end, before.length - end.length);
  return at < 0 ? log : log.subarray(at + end.length);
}

async function readSome(tunnel: Readable, atMost: number): Promise<Buffer> {
  for (;;) {
    const chunk: Buffer | null = tunnel.read(Math.min(atMost, tunnel.readableLength || 1));
    if (chunk !== null) return chunk;
    if (!tunnel.readable) throw new QuorateError("ConnectionLost", "the connection through the relay was lost");
    await new Promise<void>((resolve) => {
      const wake = () => {
        tunnel.off("readable", wake).off("end", wake).off("close", wake);
        resolve();
      };
      tunnel.on("readable", wake).on("end", wake).on("close", wake);
    });
  }
}

function parsed(line: Buffer): Message {
  try {
    return { ...JSON.parse(line.toString()) };
  } catch {
    throw unreadable();
  }
}

function unreadable(): QuorateError {
  return new QuorateError(
    "ProtocolError",
    "the other end sent no valid message; use the plugin of the agents' release",
  );
}
