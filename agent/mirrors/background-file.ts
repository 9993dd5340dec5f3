import { TaskRunner } from "../../lib/kube/index.ts";
import { PATHS, type StateFile } from "../runtime/index.ts";
import type { MirrorParts } from "./parts.ts";

/** A state file about mirrored guests. It is written in the background, so a slow disk cannot block reconciling. */
export class BackgroundFile<T> {
  readonly #host: MirrorParts["host"];
  readonly #file: StateFile<T>;
  readonly #path: string;
  readonly #tasks: TaskRunner;

  constructor({ host, clock, log }: MirrorParts, file: StateFile<T>, name: string) {
    this.#host = host;
    this.#file = file;
    this.#path = `${PATHS.mirrored}/${name}.json`;
    this.#tasks = new TaskRunner({
      name: "mirrored-guests",
      clock,
      onEnd: (path, { error, failures }) => {
        if (error && failures === 1) log.warn({ path }, `cannot save the mirrored guests: ${error.message}`);
      },
    });
  }

  read(): Promise<T | undefined> {
    return this.#file.read(this.#host, this.#path);
  }

  /**
   * Rewrites the state file in the background with the result of `next`, unless that is undefined. Does nothing if
   * `input` is the same as in the last successful update.
   */
  update(input: unknown, next: (stored: T | undefined) => T | undefined): void {
    const fingerprint = JSON.stringify(input);
    if (!this.#tasks.isDue(this.#path, fingerprint)) return;
    this.#tasks.start(this.#path, fingerprint, async () => {
      const value = next(await this.read());
      if (value === undefined) return;
      await this.#host.folders.make(PATHS.mirrored, 0o700);
      await this.#file.write(this.#host, this.#path, value);
    });
  }

  close(): Promise<void> {
    return this.#tasks.cancelAll();
  }
}
