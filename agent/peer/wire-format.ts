import type { Request, Result } from "./protocol.ts";

/** Translates the messages of `protocol.ts` to and from one protocol version. The caller validates what is read. */
export interface WireFormat {
  readonly version: number;
  readRequest(message: unknown): unknown;
  writeRequest(request: Request): object;
  readResult(request: Request, result: unknown): unknown;
  writeResult(request: Request, result: Result): unknown;
}
