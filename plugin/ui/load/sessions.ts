import { classify } from "../../../lib/errors.ts";
import { UsageSession } from "../../console/index.ts";
import { clock } from "../../shared/command-line.ts";
import type { Connection } from "../../shared/connection.ts";

/** How long an idle connection for an agent's usage statistics stays open. Reopening it costs API server writes. */
const IDLE_MS = 60_000;
/** How long a permanent error, such as a missing permission, is cached before another attempt. */
const REFUSED_MS = 30_000;

interface Open {
  readonly session: UsageSession;
  readonly end: AbortController;
  readonly idle: NodeJS.Timeout;
  refusal?: { readonly error: unknown; readonly untilMs: number };
}

/** A pool of connections for querying agents' resource usage: at most one per node, shared by all browser tabs. */
export class UsageSessions implements Disposable {
  readonly #connection: Connection;
  readonly #open = new Map<string, Open>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Runs a resource usage query on the node's agent. A permanent error is cached, and rethrown for a while. */
  async ask<T>(node: string, request: (session: UsageSession) => Promise<T>): Promise<T> {
    const open = this.#open.get(node) ?? this.#add(node);
    open.idle.refresh();
    if (open.refusal !== undefined && clock.elapsedMs() < open.refusal.untilMs) throw open.refusal.error;
    return request(open.session).catch((error: unknown) => {
      if (classify(error).class !== "transient") open.refusal = { error, untilMs: clock.elapsedMs() + REFUSED_MS };
      throw error;
    });
  }

  [Symbol.dispose](): void {
    for (const node of this.#open.keys()) this.#close(node);
  }

  #add(node: string): Open {
    const end = new AbortController();
    const session = new UsageSession({ ...this.#connection, clock, signal: end.signal }, node);
    const open = { session, end, idle: setTimeout(() => this.#close(node), IDLE_MS).unref() };
    this.#open.set(node, open);
    return open;
  }

  #close(node: string): void {
    const open = this.#open.get(node);
    clearTimeout(open?.idle);
    open?.end.abort();
    this.#open.delete(node);
  }
}
