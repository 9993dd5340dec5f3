import { classify } from "../../lib/errors.ts";
import type { KubeApi, Write } from "../../lib/kube/index.ts";
import type { Logger } from "../../lib/log.ts";
import { execute } from "../runtime/index.ts";

/** Executes writes one by one without blocking HA decisions. A failed write is only logged: the CRM plans it again. */
export class BackgroundWriter {
  readonly #client: KubeApi;
  readonly #log: Logger;
  #writing = false;
  #lastFailure = "";

  constructor({ client, log }: { readonly client: KubeApi; readonly log: Logger }) {
    this.#client = client;
    this.#log = log;
  }

  /** Executes the writes from `plan` in the background. While earlier writes are running, `plan` is not called. */
  start(plan: () => readonly Write[], signal: AbortSignal): void {
    if (this.#writing || signal.aborted) return;
    const writes = plan();
    if (writes.length === 0) return;
    this.#writing = true;
    void this.#write(writes, signal).finally(() => {
      this.#writing = false;
    });
  }

  async #write(writes: readonly Write[], signal: AbortSignal): Promise<void> {
    for (const write of writes) {
      if (signal.aborted) return;
      await execute(this.#client, write, { signal }).catch((error: unknown) => {
        const { reason, message } = classify(error);
        if (signal.aborted || reason === "NotFound") return;
        this.#log[reason === this.#lastFailure ? "debug" : "warn"]({ reason }, message);
        this.#lastFailure = reason;
      });
    }
  }
}
