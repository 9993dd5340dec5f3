/** The controllers of a bench as they are released: the bundle of the image, started by its own command. */
import { type ChildProcess, spawn } from "node:child_process";
import { openSync } from "node:fs";
import { installProgram } from "../../hack/image/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { type ProcessUse, useOf } from "./processes.ts";

export class ShippedControllers {
  readonly #process: ChildProcess;

  private constructor(started: ChildProcess) {
    this.#process = started;
    process.once("exit", () => started.kill());
  }

  /** @param folder for the program and its log */
  static async start(folder: string, kubeconfig: string): Promise<ShippedControllers> {
    const command = await installProgram(folder);
    const log = openSync(`${folder}/controllers.log`, "w");
    const args = ["controllers", "--kubeconfig", kubeconfig, "--metrics-port", "0"];
    return new ShippedControllers(spawn(command, args, { stdio: ["ignore", log, log] }));
  }

  /** @throws QuorateError ChildEnded */
  use(): ProcessUse {
    const use = useOf(this.#process.pid ?? 0);
    if (use === undefined) throw new QuorateError("ChildEnded", "the controllers ended; see their log");
    return use;
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = new Promise((resolve) => this.#process.once("exit", resolve));
    this.#process.kill("SIGTERM");
    await ended;
  }
}
