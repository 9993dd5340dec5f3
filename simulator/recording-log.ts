import { classify } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";
import type { Recorder } from "./recorder.ts";

type LogFields = Readonly<Record<string, unknown>>;

/**
 * A logger that turns entries with the fields `kind` and `class` into simulation events, and errors classified as bugs
 * into violations. It drops all other entries.
 * @param at the host; undefined for the controllers
 * @param now virtual seconds
 */
export function recordingLog(recorder: Recorder, now: () => number, at?: string): Logger {
  const from = at === undefined ? { actor: "coordinator" } : { actor: "agent", at };
  const event = (fields: LogFields | string): void => {
    if (typeof fields === "string" || typeof fields.kind !== "string" || typeof fields.class !== "string") return;
    const { next, message: _message, ...rest } = fields;
    // biome-ignore lint/suspicious/noThenProperty: the scenario format names it so, and nothing awaits an event
    const then = next === undefined ? {} : { then: next };
    recorder.add(now(), { ...from, ...(rest as { class: string; kind: string }), ...then });
  };
  const trouble = (fields: LogFields | string): void => {
    event(fields);
    const error = typeof fields === "string" ? undefined : (fields.err ?? fields.error);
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
