import type { Clock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { answerWithin } from "./answer-within.ts";
import type { GuestAgent } from "./guest-agent.ts";

const ANSWER_WITHIN_MS = 1_000;
/**
 * After this time, a thaw is sent again on a new connection. A guest agent that was restarted has lost the first one.
 */
const THAW_AGAIN_MS = 15_000;
/** Holds a file for each machine that was told to freeze, until it has confirmed the thaw. */
const FROZEN = PATHS.frozen;

export type AgentLine = Pick<GuestAgent, "command"> & Disposable;
export type ConnectAgent = (key: GuestKey) => Promise<AgentLine>;

/**
 * File systems that guest agents freeze for snapshots. A mark on the host says whose, so that none stay frozen when
 * Quorate's agent dies.
 */
export class Freezes {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #connect: ConnectAgent;
  /**
   * Connections from the freeze to the thaw. Without one, a guest agent cannot get rid of a late answer, and reads no
   * further command.
   */
  readonly #agents = new Map<string, AgentLine>();
  readonly #thaws = new Map<string, Promise<void>>();

  constructor(host: Host, clock: Clock, connect: ConnectAgent) {
    this.#connect = connect;
    this.#host = host;
    this.#clock = clock;
  }

  /**
   * Freezes the machine's file systems. If that fails or takes too long, the thaw is on its way already.
   * @param begins called at the moment from which the guest is held up
   */
  async freeze(key: GuestKey, timeoutMs: number, begins: () => void): Promise<void> {
    await this.thaw(key);
    const agent = await this.#connect(key);
    try {
      // Only a guest agent that answers is told to freeze. Otherwise the command could wait for it, and work much
      // later.
      if ((await this.#inTime(agent.command("guest-fsfreeze-status"))) !== "thawed")
        throw new QuorateError("Locked", "the guest agent was frozen by another client");
      await this.#host.writeFileAtomic(mark(key), "", { mode: 0o600, untilReset: true });
    } catch (error) {
      agent[Symbol.dispose]();
      throw error;
    }
    this.#agents.set(guestId(key), agent);
    begins();
    try {
      if ((await this.#inTime(agent.command("guest-fsfreeze-freeze"), timeoutMs)) === 0)
        throw new QuorateError("QmpRefused", "the guest agent found no file system that it can freeze");
    } catch (error) {
      // A freeze cannot be called off. But the thaw can wait right behind it.
      this.#thawing(key).catch(() => {});
      throw error;
    }
  }

  /**
   * @returns false if there was nothing to thaw.
   * @throws QuorateError if the guest does not confirm it soon. The thaw then stays on its way.
   */
  async thaw(key: GuestKey): Promise<boolean> {
    if ((await this.#host.readFile(mark(key))) === undefined && !this.#thaws.has(guestId(key))) return false;
    await this.#inTime(this.#thawing(key));
    return true;
  }

  /** Whether a thaw has the channel to the guest agent. */
  isThawing(key: GuestKey): boolean {
    return this.#thaws.has(guestId(key));
  }

  /** The machine is thawed, or is started anew. */
  async forget(key: GuestKey): Promise<void> {
    this.#agents.delete(guestId(key));
    await this.#host.removeFile(mark(key));
  }

  /** One thaw at a time: QEMU serves only one connection. */
  #thawing(key: GuestKey): Promise<void> {
    const id = guestId(key);
    const thaw = this.#thaws.get(id) ?? this.#sendThaw(key).finally(() => this.#thaws.delete(id));
    this.#thaws.set(id, thaw);
    return thaw;
  }

  async #sendThaw(key: GuestKey): Promise<void> {
    using agent = this.#agents.get(guestId(key)) ?? (await this.#connect(key));
    this.#agents.delete(guestId(key));
    await this.#inTime(agent.command("guest-fsfreeze-thaw"), THAW_AGAIN_MS);
    await this.forget(key);
  }

  #inTime<T>(answer: Promise<T>, ms = ANSWER_WITHIN_MS): Promise<T> {
    return answerWithin(this.#clock, ms, "the guest agent", answer);
  }
}

function mark(key: GuestKey): string {
  return `${FROZEN}/${guestId(key)}`;
}
