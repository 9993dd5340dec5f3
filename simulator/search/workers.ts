/** Runs simulations in child processes. They fork the running script, so that no separate worker file is needed. */
import { type ChildProcess, fork } from "node:child_process";
import type { Plan } from "./plan.ts";
import { emptyOutcome, exception, type Outcome, play } from "./play.ts";

const AS_WORKER = "as-worker";

/** If this process was forked as a worker, simulates the scenarios that its parent sends. @returns whether it was */
export function serveAsWorker(args: readonly string[]): boolean {
  if (args[0] !== AS_WORKER || process.send === undefined) return false;
  // The empty callback swallows the send error if the parent process has exited.
  process.on("message", async (plan: Plan) => process.send?.(await play(plan), () => undefined));
  return true;
}

export class Worker {
  #child: ChildProcess | undefined;

  /** Simulates a scenario in the child process, forking it if needed. A crash of the child counts as a violation. */
  readonly play = (plan: Plan): Promise<Outcome> => {
    // A simulation makes mostly short-lived objects, so a large young generation saves garbage collections.
    const execArgv = [...process.execArgv, "--max-semi-space-size=64"];
    const child = this.#child ?? fork(process.argv[1] ?? "", ["search", AS_WORKER], { execArgv });
    this.#child = child;
    return new Promise<Outcome>((resolve, reject) => {
      child.once("message", resolve).once("error", reject);
      child.once("exit", (code, signal) => {
        this.#child = undefined;
        const violation = exception(`the process of this world ended with ${signal ?? `exit code ${code}`}`);
        resolve({ ...emptyOutcome(plan), violation });
      });
      child.send(plan);
    }).finally(() => {
      for (const event of ["message", "error", "exit"]) child.removeAllListeners(event);
    });
  };

  stop(): void {
    this.#child?.kill();
  }
}
