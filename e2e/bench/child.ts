/** Child processes of benchmarks, with request/response calls over IPC. */
import { type ChildProcess, fork } from "node:child_process";
import { openSync } from "node:fs";
import { QuorateError } from "../../lib/errors.ts";

interface Question {
  readonly id: number;
  readonly ask: string;
  readonly argument: unknown;
}

interface Answer {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

/** Serves the parent's requests in the child process, which exits with its parent. */
export function answerParent(answers: Readonly<Record<string, (argument: never) => Promise<unknown>>>): void {
  process.on("message", (question: Question) => {
    const work = answers[question.ask];
    const done =
      work === undefined ? Promise.reject(new Error(`cannot ${question.ask}`)) : work(question.argument as never);
    done.then(
      (result) => process.send?.({ id: question.id, result }),
      (error: unknown) => process.send?.({ id: question.id, error: String(error) }),
    );
  });
  process.once("disconnect", () => process.exit());
}

/** The parent's handle for a child process. */
export class BenchChild {
  readonly #process: ChildProcess;
  readonly #name: string;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #ended: Promise<void>;
  #asked = 0;

  /**
   * @param options.log where its standard error goes
   * @param options.prefix a command that starts Node, such as nsenter
   */
  constructor(
    module: URL,
    args: readonly string[],
    options: { readonly log: string; readonly nodeOptions?: readonly string[]; readonly prefix?: readonly string[] },
  ) {
    const log = openSync(options.log, "w");
    this.#name = module.pathname;
    const [execPath = "", ...before] = [...(options.prefix ?? []), process.execPath];
    this.#process = fork(module, args, {
      execPath,
      execArgv: [...before, ...process.execArgv, ...(options.nodeOptions ?? [])],
      stdio: ["ignore", log, log, "ipc"],
    });
    this.#process.on("message", ({ id, result, error }: Answer) => {
      const waiting = this.#waiting.get(id);
      this.#waiting.delete(id);
      if (error === undefined) waiting?.resolve(result);
      else waiting?.reject(new QuorateError("ChildFailed", `${this.#name}: ${error}; its log is ${options.log}`));
    });
    this.#ended = new Promise((resolve) => {
      this.#process.once("exit", (code) => {
        for (const { reject } of this.#waiting.values())
          reject(new QuorateError("ChildEnded", `${this.#name} ended with ${code}; its log is ${options.log}`));
        resolve();
      });
    });
  }

  ask<T>(ask: string, argument?: unknown): Promise<T> {
    this.#asked += 1;
    const waiting = Promise.withResolvers<unknown>();
    this.#waiting.set(this.#asked, waiting);
    const question: Question = { id: this.#asked, ask, argument };
    this.#process.send(question);
    return waiting.promise as Promise<T>;
  }

  /** Sends SIGTERM, and SIGKILL after 20 s. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    this.#process.kill("SIGTERM");
    const late = setTimeout(() => this.#process.kill("SIGKILL"), 20_000);
    await this.#ended;
    clearTimeout(late);
  }
}
