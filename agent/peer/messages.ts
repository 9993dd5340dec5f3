import { classify, type ErrorClass, QuorateError } from "../../lib/errors.ts";
import { optional, record, text } from "../runtime/index.ts";
import type { Frame } from "./frames.ts";

/** The heartbeat interval during a stream or a request. A connection is lost after `SILENCE_MS` without a frame. */
export const ALIVE_EVERY_MS = 5_000;
export const SILENCE_MS = 30_000;
/** The time limit of a request other than a stream, for a target whose pool hangs. */
export const ANSWER_WITHIN_MS = 120_000;

/**
 * How long the server keeps a connection open for a further request. It must not outwait the client, or a request that
 * a failed link has delayed could be executed after its retry.
 */
export const IDLE_MS = SILENCE_MS;

/** The TCP port of an agent's transfer server. */
export const DEFAULT_PORT = 8472;

const failure = record({ reason: text, message: text, class: optional(text) });

/** Extracts the unvalidated result from a reply. If the reply is an error, throws it as a QuorateError. */
export function resultIn(value: unknown): unknown {
  const answer = value as { readonly ok?: unknown; readonly result?: unknown } | null;
  if (typeof answer === "object" && answer?.ok === true) return answer.result;
  const { reason, message, class: reportedClass } = failure(value, "answer");
  const classes: readonly ErrorClass[] = ["user", "environment", "transient", "bug"];
  throw new QuorateError({ class: classes.find((known) => known === reportedClass) ?? "environment", reason }, message);
}

/** Encodes an error as a reply. */
export function refusal(error: unknown): { ok: false; class: ErrorClass; reason: string; message: string } {
  const known = classify(error);
  return { ok: false, class: known.class, reason: known.reason, message: known.message };
}

export function messageIn(frame: Frame): unknown {
  return frame.type === "message" ? frame.value : undefined;
}
