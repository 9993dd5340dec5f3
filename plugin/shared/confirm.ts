import { createInterface } from "node:readline/promises";
import { QuorateError } from "../../lib/errors.ts";
import { usageError } from "./failures.ts";

/** Asks at the terminal, and throws unless the user agrees. @param otherwise the result of a refusal, for the error */
export async function confirm(question: string, otherwise: string): Promise<void> {
  if (!process.stdin.isTTY) throw usageError(`${otherwise}: there is no terminal to confirm at; add --yes`);
  using terminal = createInterface({ input: process.stdin, output: process.stderr });
  if (!/^y(es)?$/i.test((await terminal.question(`${question} [y/N] `)).trim()))
    throw new QuorateError("Aborted", otherwise);
}
