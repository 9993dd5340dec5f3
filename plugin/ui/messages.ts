/** Encodes and decodes the messages on the web UI's WebSockets. */
import { failureOf } from "../shared/failures.ts";
import { sanitize } from "../shared/sanitize.ts";
import type { ToForm } from "./forms/model.ts";
import type { LoadView } from "./load/model.ts";
import type { ToPage } from "./model.ts";

export function textOf(error: unknown): string {
  return failureOf(error).text.replace(/^error: /, "");
}

/** Serializes a message without control characters, which could reverse text or be pasted into a terminal. */
export function encode(message: ToPage | ToForm | LoadView): string {
  return JSON.stringify(message, (_, value: unknown) => (typeof value === "string" ? sanitize(value) : value));
}

export function decode<T>(text: string): T | undefined {
  try {
    return JSON.parse(text) as T;
  } catch {
    return undefined;
  }
}
