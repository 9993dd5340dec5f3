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
import { classify, QuorateError } from "../../lib/errors.ts";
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
   * @throws QuorateError if the agent cannot be reached; NotSupported if it is of an older release
   */
  history(range: UsageRange, guestUid?: string): Promise<UsageHistory> {
    return this.#ask({ ask: "History", range, guestUid });
  }

  /** The space used in the node's storage pools. @throws QuorateError if the agent is unreachable or too old */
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

  async #open(): Promise<Duplex> {
    try {
      return await openSession(this.#place, { type: "Usage", targetName: USAGE_TARGET, nodeName: this.#node });
    } catch (error) {
      const { reason, message } = classify(error);
      const older = (what: string) =>
        new QuorateError("NotSupported", `${what} of an older release, which reports no usage; upgrade Quorate`);
      // An agent too old to report resource usage takes the request for an unknown guest's console: hence WrongNode.
      if (reason === "WrongNode") throw older(`the agent of node "${this.#node}" is`);
      if (message.includes('Unsupported value: "Usage"')) throw older("the CRDs are");
      throw error;
    }
  }
}
