import type { Clock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { answerWithin } from "./answer-within.ts";
import type { GuestAgent } from "./guest-agent.ts";

const ANSWER_WITHIN_MS = 1_000;
/** An unanswered thaw is sent again after this time, in case the QEMU guest agent restarted and lost it. */
const THAW_AGAIN_MS = 15_000;
/** A folder with a marker file for each machine, from its freeze request until its confirmed thaw. */
const FROZEN = PATHS.frozen;

export type AgentConnection = Pick<GuestAgent, "command"> & Disposable;
export type ConnectAgent = (key: GuestKey) => Promise<AgentConnection>;

/** Freezes file systems through the guest agent. A marker file ensures a thaw even if Quorate's agent dies. */
export class Freezes {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #connect: ConnectAgent;
  /**
   * Connections to qemu-guest-agent, kept open from freeze to thaw. If one closed with a reply outstanding,
   * qemu-guest-agent would block on sending that reply, and never read the thaw command.
   */
  readonly #agents = new Map<string, AgentConnection>();
  readonly #thaws = new Map<string, Promise<void>>();

  constructor(host: Host, clock: Clock, connect: ConnectAgent) {
    this.#connect = connect;
    this.#host = host;
    this.#clock = clock;
  }

  /**
   * Freezes the machine's file systems. If the freeze fails or times out, a thaw is sent before this throws.
   * @param begins called just before the freeze command is sent
   */
  async freeze(key: GuestKey, timeoutMs: number, begins: () => void): Promise<void> {
    await this.thaw(key);
    const agent = await this.#connect(key);
    try {
      // Check first that the guest agent responds. Otherwise the freeze could stay queued and run much later.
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
      // A timed-out `guest-fsfreeze-freeze` may still run and cannot be cancelled, so queue a thaw behind it.
      this.#thawing(key).catch(() => {});
      throw error;
    }
  }

  /**
   * Thaws the machine's file systems. @returns false if they were not frozen
   * @throws QuorateError if the guest agent does not confirm promptly. The thaw then continues in the background
   */
  async thaw(key: GuestKey): Promise<boolean> {
    if ((await this.#host.readFile(mark(key))) === undefined && !this.#thaws.has(guestId(key))) return false;
    await this.#inTime(this.#thawing(key));
    return true;
  }

  /** Whether a thaw is in progress, and occupies the guest agent's channel. */
  isThawing(key: GuestKey): boolean {
    return this.#thaws.has(guestId(key));
  }

  /** Clears the freeze state of a machine that has thawed or is restarted. */
  async forget(key: GuestKey): Promise<void> {
    this.#agents.delete(guestId(key));
    await this.#host.removeFile(mark(key));
  }

  /** Sends a thaw, or joins the one in progress, because QEMU serves only one guest agent connection at a time. */
  #thawing(key: GuestKey): Promise<void> {
    const id = guestId(key);
    return this.#thaws.getOrInsertComputed(id, () => this.#sendThaw(key).finally(() => this.#thaws.delete(id)));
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
