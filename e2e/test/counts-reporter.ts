import type { TestEvent } from "node:test/reporters";

/** A node:test reporter that writes a JSON line for each finished test. A file that does not load is a failed test. */
export default async function* countsReporter(source: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of source) {
    if (event.type !== "test:pass" && event.type !== "test:fail") continue;
    const { name, file, skip, todo, details } = event.data;
    const error = event.type === "test:fail" ? event.data.details.error : undefined;
    const isHookFailure = error !== undefined && "failureType" in error && error.failureType === "hookFailed";
    // Only the suite reports why its hook failed, or that its tests were skipped.
    if (details.type === "suite" && !isHookFailure && skip === undefined) continue;
    const outcome = (skip ?? todo) !== undefined ? "skipped" : event.type === "test:pass" ? "passed" : "failed";
    const reason = typeof skip === "string" ? skip : error && whyFailed(error);
    yield `${JSON.stringify({ name, file, outcome, reason, milliseconds: Math.round(details.duration_ms) })}\n`;
  }
}

/** What the test itself threw, as one short line. */
function whyFailed(error: Error): string {
  const message = error.cause instanceof Error ? error.cause.message : String(error.cause ?? error.message);
  return message.replaceAll(/\s+/g, " ").trim().slice(0, 1500);
}
