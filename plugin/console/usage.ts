import type { Duplex } from "node:stream";
import {
  type PoolUsage,
  readFrame,
  sendFrame,
  USAGE_TARGET,
  type UsageHistory,
  type UsageRange,
  type UsageRequest,
} from "../../controllers/relay/index.ts";
import { openSession, type SessionContext } from "./session.ts";

/** A connection for querying one agent's resource usage statistics. It opens on demand, and closes on abort. */
export class UsageSession {
  readonly #place: SessionContext;
  readonly #node: string;
  #tunnel: Duplex | undefined;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(place: SessionContext, node: string) {
    this.#place = place;
    this.#node = node;
  }

  /**
   * The resource usage history of the guest with this uid, or of the host if no uid is given.
   * @throws QuorateError if the agent cannot be reached
   */
  history(range: UsageRange, guestUid?: string): Promise<UsageHistory> {
    return this.#ask({ ask: "History", range, guestUid });
  }

  /** The space used in the node's storage pools. @throws QuorateError if the agent cannot be reached */
  pools(): Promise<PoolUsage[]> {
    return this.#ask({ ask: "Pools" });
  }

  #ask<T>(request: UsageRequest): Promise<T> {
    const answer = this.#turn.then(async () => {
      const tunnel = this.#tunnel?.writable ? this.#tunnel : await this.#open();
      this.#tunnel = tunnel;
      try {
        await sendFrame(tunnel, "Request", JSON.stringify(request));
        return JSON.parse((await readFrame(tunnel)).data.toString()) as T;
      } catch (error) {
        tunnel.destroy();
        throw error;
      }
    });
    this.#turn = answer.catch(() => {});
    return answer;
  }

  #open(): Promise<Duplex> {
    return openSession(this.#place, { type: "Usage", targetName: USAGE_TARGET, nodeName: this.#node });
  }
}
