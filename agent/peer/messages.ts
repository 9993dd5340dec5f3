import { classify, type ErrorClass, QuorateError } from "../../lib/errors.ts";
import { optional, record, text } from "../runtime/index.ts";
import type { Frame } from "./frames.ts";

/**
 * While a stream runs, both sides send a sign of life with the first interval. After a silence of the second length,
 * the connection counts as cut.
 */
export const ALIVE_EVERY_MS = 5_000;
export const SILENCE_MS = 30_000;

/** A connection waits so long for a further request. */
export const IDLE_MS = 60_000;

/** Where connections go when nothing else is said. */
export const DEFAULT_PORT = 8472;

const failure = record({ reason: text, message: text, class: optional(text) });

/** The unchecked result in an answer. @throws the peer's error, as if it had happened here */
export function resultIn(value: unknown): unknown {
  const answer = value as { readonly ok?: unknown; readonly result?: unknown } | null;
  if (typeof answer === "object" && answer?.ok === true) return answer.result;
  const { reason, message, class: said } = failure(value, "answer");
  const classes: readonly ErrorClass[] = ["user", "environment", "transient", "bug"];
  throw new QuorateError({ class: classes.find((known) => known === said) ?? "environment", reason }, message);
}

/** The answer that something went wrong. */
export function refusal(error: unknown): { ok: false; class: ErrorClass; reason: string; message: string } {
  const known = classify(error);
  return { ok: false, class: known.class, reason: known.reason, message: known.message };
}

export function messageIn(frame: Frame): unknown {
  return frame.type === "message" ? frame.value : undefined;
}
