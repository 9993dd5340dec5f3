import { classify } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";
import type { Recorder } from "./recorder.ts";

type LogFields = Readonly<Record<string, unknown>>;

/**
 * The log of a simulated process. Log entries with a kind are decisions and actions, and become events. Errors of class
 * bug become violations. Other entries are ignored.
 * @param at the host; undefined for the controllers
 * @param now virtual seconds
 */
export function recordingLog(recorder: Recorder, now: () => number, at?: string): Logger {
  const from = at === undefined ? { actor: "coordinator" } : { actor: "agent", at };
  const event = (said: LogFields | string): void => {
    if (typeof said === "string" || typeof said.kind !== "string" || typeof said.class !== "string") return;
    const { next, message: _message, ...rest } = said;
    // biome-ignore lint/suspicious/noThenProperty: the scenario format names it so, and nothing awaits an event
    const then = next === undefined ? {} : { then: next };
    recorder.add(now(), { ...from, ...(rest as { class: string; kind: string }), ...then });
  };
  const trouble = (said: LogFields | string): void => {
    event(said);
    const error = typeof said === "string" ? undefined : (said.err ?? said.error);
    if (!(error instanceof Error) || classify(error).class !== "bug") return;
    recorder.add(now(), { ...from, class: "violation", kind: "decision.failed", error: error.stack ?? error.message });
  };
  const nothing = (): void => undefined;
  const log = {
    trace: nothing,
    debug: nothing,
    info: event,
    warn: trouble,
    error: trouble,
    fatal: trouble,
    child: () => log,
  };
  return log as unknown as Logger;
}
