/** Describes a reconcile's writes and events, and their order, as plain data, and executes them. */

import { classify, type QuorateError } from "../../lib/errors.ts";
import {
  type EventInput,
  type EventRecorder,
  ForbiddenError,
  InvalidError,
  type KubeApi,
  type Write,
} from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { execute } from "./execute.ts";

/**
 * How many independent writes wait for the API server at the same time. More would hold up the renewal of the leader's
 * Lease.
 */
const AT_A_TIME = 4;

export type Work = Write | EventWork | Failure | WorkGroup | Refusable;

/** A log line with an optional Kubernetes event, emitted after the preceding work is done. */
interface EventWork {
  readonly verb: "tell";
  readonly note: string;
  /** Structured fields for the log line. */
  readonly details: Readonly<Record<string, unknown>>;
  readonly level: "info" | "warn";
  /** The Kubernetes event to emit, without its text. If absent, only the log line is written. */
  readonly event?: Omit<EventInput, "note">;
}

/** A placeholder for writes whose computation threw `error`. Executing it rethrows the error, like a failed write. */
interface Failure {
  readonly verb: "fail";
  readonly error: QuorateError;
}

interface WorkGroup {
  readonly verb: "inOrder" | "apart";
  readonly work: readonly Work[];
}

interface Refusable {
  readonly verb: "ifRefused";
  readonly write: Write;
  readonly instead: (refusal: QuorateError) => Work;
}

/** Runs `instead` if the API server rejects the write as invalid or forbidden. For writes that contain user input. */
export function ifRefused(write: Write, instead: Refusable["instead"]): Work {
  return { verb: "ifRefused", write, instead };
}

/** Runs work sequentially, and stops at the first failure. */
export function inOrder(...work: readonly Work[]): Work {
  return { verb: "inOrder", work };
}

/** Runs independent work concurrently, in no fixed order. A failure does not stop the rest. */
export function apart(...work: readonly Work[]): Work {
  return { verb: "apart", work };
}

export const NOTHING: Work = inOrder();

export function recordEvent(
  note: string,
  event?: Omit<EventInput, "note">,
  details: EventWork["details"] = {},
  level: EventWork["level"] = event?.type === "Warning" ? "warn" : "info",
): Work {
  return { verb: "tell", note, details, level, ...(event === undefined ? {} : { event }) };
}

/** Calls `plan`. If it throws, the error is deferred until execution, so that independent writes still happen. */
export function attempt(plan: () => Work): Work {
  try {
    return plan();
  } catch (error) {
    return { verb: "fail", error: classify(error) };
  }
}

export interface WorkParts {
  readonly client: KubeApi;
  readonly log: Logger;
  readonly events?: Pick<EventRecorder, "event"> | undefined;
}

/**
 * Executes a reconcile's API writes and events. Starts no more of them once `signal` aborts.
 * @throws the first failure, after all work that does not depend on the failed write is done
 */
export async function carryOut(work: Work, parts: WorkParts, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  switch (work.verb) {
    case "inOrder":
      for (const each of work.work) await carryOut(each, parts, signal);
      return;
    case "apart": {
      const failures: unknown[] = [];
      const waiting = work.work.values();
      const carryOutNext = async () => {
        for (const next of waiting) await carryOut(next, parts, signal).catch((error: unknown) => failures.push(error));
      };
      await Promise.all(Array.from({ length: AT_A_TIME }, carryOutNext));
      if (failures.length > 0) throw failures[0];
      return;
    }
    case "tell": {
      const { note, event, details, level } = work;
      parts.log[level](details, note);
      if (event !== undefined) parts.events?.event({ ...event, note });
      return;
    }
    case "ifRefused":
      await execute(parts.client, work.write).catch((error: unknown) => {
        if (!(error instanceof InvalidError || error instanceof ForbiddenError)) throw error;
        return carryOut(work.instead(error), parts, signal);
      });
      return;
    case "fail":
      throw work.error;
    default:
      await execute(parts.client, work);
  }
}
