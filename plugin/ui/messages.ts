/** Encodes and decodes the messages on the web UI's WebSockets. */
import { failureOf } from "../shared/failures.ts";
import { sanitize } from "../shared/sanitize.ts";
import type { ToForm } from "./forms/model.ts";
import type { LoadView } from "./load/model.ts";
import type { ToPage } from "./model.ts";

export function textOf(error: unknown): string {
  return failureOf(error).text.replace(/^error: /, "");
}

/**
 * Serializes a message for the browser, and escapes control characters in its strings. They could disguise text by
 * reversing its direction, or act as keystrokes when the user copies a suggested command into a terminal.
 */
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
