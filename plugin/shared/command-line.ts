import { type Command, InvalidArgumentError, Option } from "commander";
import { toYaml } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { clusterClock } from "../../lib/remote-clock.ts";
import { type Connection, type ConnectionFlags, connectTo } from "./connection.ts";
import type { Style } from "./palette.ts";
import { palette, wantsColour } from "./palette.ts";
import { sanitize, sanitizeReport } from "./sanitize.ts";

/** The plugin's clock, whose wall time follows the API server's. */
export const clock: Clock = clusterClock;

/** Wraps a commander action, passing the connection first and dropping the Command that commander appends. */
export function withConnection<A extends unknown[]>(run: (connection: Connection, ...args: A) => Promise<void>) {
  return async (...given: unknown[]): Promise<void> => {
    const command = given.at(-1) as Command;
    const connection = connectTo(command.optsWithGlobals() as ConnectionFlags);
    await run(connection, ...(given.slice(0, -1) as A));
  };
}

/** Collects the values of an option that can be given several times. */
export function repeated(value: string, before: readonly string[] = []): string[] {
  return [...before, value];
}

export function oneOf<T extends string>(...choices: readonly T[]): (value: string) => T {
  return (value) => {
    const choice = choices.find((one) => one === value);
    if (choice === undefined) throw new InvalidArgumentError(`use ${choices.join(" or ")}.`);
    return choice;
  };
}

export function portOf(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError("use a number up to 65535.");
}

type Output = "json" | "yaml" | "wide";

/** The `--output` flag. Without it, commands print human-readable tables. */
export interface Format {
  readonly output?: Output;
}

/** The `-o, --output` option of commands that print a report. */
export function formatOption(formats: readonly Output[] = ["json", "yaml", "wide"]): Option {
  const wide = formats.includes("wide") ? "; wide has all columns in full" : "";
  return new Option("-o, --output <format>", `output format${wide}`).choices(formats);
}

export function isText({ output }: Format): boolean {
  return output === undefined || output === "wide";
}

/** The control and text direction characters that `JSON.stringify` does not escape, but a terminal may interpret. */
const UNESCAPED = /[\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g;

/**
 * Prints a report in the `--output` format.
 * @param text renders the human-readable form. It must take its strings from `data`, which is sanitized in place.
 */
export function show(format: Format, data: object, text: (nowMs: number, style: Style) => string): void {
  process.stdout.write(formatted(format, data, text));
}

/** Renders a report in the `--output` format: `data` as JSON or YAML, or else the human-readable `text`. */
export function formatted({ output }: Format, data: object, text: (nowMs: number, style: Style) => string): string {
  if (output === undefined || output === "wide") {
    // Sanitize control characters before rendering. Doing so afterwards would destroy the report's own colour codes.
    sanitizeReport(data);
    return text(clock.wallMs(), styleOf(output === "wide"));
  }
  const json = JSON.stringify(data, undefined, 2).replace(
    UNESCAPED,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return sanitize(output === "json" ? `${json}\n` : toYaml(JSON.parse(json)));
}

function styleOf(wide: boolean): Style {
  const { stdout } = process;
  const colours = palette(wantsColour(stdout, process.env));
  return { colours, wide, width: stdout.isTTY && !wide ? stdout.columns : undefined };
}

/** Writes sanitized text to standard output, so that strings from objects cannot control the terminal. */
export function print(text: string): void {
  process.stdout.write(sanitize(text));
}

/** Writes a sanitized line to standard error. */
export function printProblem(problem: string): void {
  process.stderr.write(`${sanitize(problem)}\n`);
}
