/** `quorate simulate FILE`: a scenario in virtual time, one JSON event a line on standard output. */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { classify, QuorateError } from "../lib/errors.ts";
import { makeWorld } from "./make-world.ts";
import { readScenario } from "./scenario.ts";
import { timeline } from "./timeline.ts";

/** The number of events per write to standard output. */
const BATCH = 5000;

const USAGE = `usage: quorate simulate FILE [--timeline OUT.svg]

Plays a scenario on the shipped code in virtual time, and prints one JSON event a line.

  --timeline OUT.svg writes a picture of the run too
  --timings quorate  has no effect

Exit: 0, 2 for a scenario that cannot be used, 3 when something happened that must not (events of class "violation").
`;

export async function main(args: string[]): Promise<void> {
  try {
    const { values, positionals } = parseArgs({
      args,
      allowPositionals: true,
      options: {
        timings: { type: "string", default: "quorate" },
        timeline: { type: "string" },
        help: { type: "boolean", short: "h" },
      },
    });
    const [file, ...more] = positionals;
    if (values.help === true || file === undefined || more.length > 0) {
      (values.help === true ? process.stdout : process.stderr).write(USAGE);
      process.exitCode = values.help === true ? 0 : 64;
      return;
    }
    if (values.timings !== "quorate")
      throw new QuorateError("UnknownTimings", `--timings ${values.timings} is not supported: leave the flag out`);
    const scenario = readScenario(file);
    const events = await (await makeWorld(scenario)).run();
    for (let i = 0; i < events.length; i += BATCH) {
      process.stdout.write(
        events
          .slice(i, i + BATCH)
          .map((event) => `${JSON.stringify(event)}\n`)
          .join(""),
      );
    }
    if (values.timeline !== undefined)
      writeFileSync(values.timeline, timeline(`${scenario.name}: ${scenario.description}`, events));
    const violations = events.filter((event) => event.class === "violation").length;
    if (violations > 0) {
      process.stderr.write(
        `quorate simulate: what must not happen did, ${violations} times; look for "class":"violation"\n`,
      );
      process.exitCode = 3;
    }
  } catch (thrown) {
    const error = classify(thrown);
    process.stderr.write(`quorate simulate: ${error.message}\n`);
    process.exitCode = error.class === "user" ? 2 : 1;
  }
}
