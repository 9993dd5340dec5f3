import type { TestEvent } from "node:test/reporters";

/**
 * A node:test reporter that writes one JSON line for each finished test (and suite that was skipped, or whose set-up
 * failed): its name, file and outcome. The runner adds them up over all tiers, so that the closing line counts what was
 * really run. Each has its time. A test that was skipped or failed has the reason.
 */
export default async function* countsReporter(source: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of source) {
    if (event.type !== "test:pass" && event.type !== "test:fail") continue;
    const data = event.data;
    // After a failed hook, tests report only their cancellation. The suite has the cause.
    const isHookFailure = event.type === "test:fail" && failureOf(event.data.details) === "hookFailed";
    // The tests of a skipped suite are not reported at all.
    if (data.details.type === "suite" && !isHookFailure && data.skip === undefined) continue;
    // A file that could not be loaded is reported as a failed test named after the file: it counts as one failure.
    const outcome =
      data.skip !== undefined || data.todo !== undefined ? "skipped" : event.type === "test:pass" ? "passed" : "failed";
    const reason =
      typeof data.skip === "string"
        ? data.skip
        : event.type === "test:fail"
          ? whyFailed(event.data.details)
          : undefined;
    const milliseconds = Math.round(data.details.duration_ms);
    yield `${JSON.stringify({ name: data.name, file: data.file, outcome, reason, milliseconds })}\n`;
  }
}

/** What the test itself threw, as one short line. */
function whyFailed({ error }: { readonly error: Error }): string {
  const message = error.cause instanceof Error ? error.cause.message : String(error.cause ?? error.message);
  return message.replaceAll(/\s+/g, " ").trim().slice(0, 1500);
}

function failureOf({ error }: { readonly error: Error }): unknown {
  return "failureType" in error ? error.failureType : undefined;
}
