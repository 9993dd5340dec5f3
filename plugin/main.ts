import { CommanderError } from "commander";
import { completions } from "./completion.ts";
import { program } from "./program.ts";
import { print, printProblem } from "./shared/command-line.ts";
import { EXIT, failureOf } from "./shared/failures.ts";

/** Hints for usage errors that commander's spelling suggestions do not cover. */
const HINTS = [
  [/unknown option '--version'/, 'Use "kubectl quorate version".'],
  [/unknown command 'schedule'/, 'Use "quorate schedule", which needs no cluster.'],
] as const;

/** `kubectl quorate`: sets the exit code, 0 ok, 1 failure, 64 wrong usage; throws nothing. */
export async function main(args: string[]): Promise<void> {
  // A closed pipe, as with `| head`, is not an error.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit(EXIT.ok);
  });
  try {
    if (args[0] === "__complete") {
      const words = args.slice(1);
      // In shell completion the last word is incomplete, so choose the subcommand to load from the words before it.
      return print(`${(await completions(await program(words.slice(0, -1)), words)).join("\n")}\n`);
    }
    await (await program(args)).parseAsync(args, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) {
      const hint = HINTS.find(([pattern]) => pattern.test(error.message));
      if (hint !== undefined) printProblem(hint[1]);
      process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
      return;
    }
    const { text, exitCode } = failureOf(error);
    printProblem(text);
    process.exitCode = exitCode;
  }
}
