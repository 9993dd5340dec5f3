import { connect, type Socket } from "node:net";
import { QuorateError } from "../lib/errors.ts";
import type {
  ClockReply,
  CmapReply,
  Hello,
  KeeperStatus,
  Operation,
  OverrideLimit,
  QuorumReply,
  Refusal,
  Reply,
  Request,
} from "./protocol.ts";

/** Requests that change nothing. They may be repeated. */
const QUESTIONS: readonly Operation[] = ["hello", "status", "quorum", "cmap", "clock", "renewed"];

/**
 * Reaches a keeper without a socket, for simulations. Rejects with a message when no reply comes within the time-out.
 */
export type KeeperLine = (request: Request, timeoutMs: number) => Promise<Reply>;

/** The agent's client of the keeper. Each request has its own connection, so that no order is given twice. */
export class KeeperClient {
  readonly #way: string | KeeperLine;
  readonly #timeoutMs: number;
  #keeps: boolean;
  /** An idle connection. The keeper closes it when no further question comes. */
  #kept: Line | undefined;

  /**
   * @param way its socket as this process reaches it, `host.path("/run/quorate/keeper.sock")`, or what takes its place
   * @param options.keeps for frequent questions: keeps the connection for the next question, until `close`
   */
  constructor(way: string | KeeperLine, options: { timeoutMs?: number; keeps?: boolean } = {}) {
    this.#way = way;
    this.#keeps = options.keeps ?? false;
    this.#timeoutMs = options.timeoutMs ?? 5000;
  }

  async hello(): Promise<Hello> {
    return (await this.#ask("hello")) as Hello;
  }

  async status(): Promise<KeeperStatus> {
    return (await this.#ask("status")) as KeeperStatus;
  }

  /**
   * Arms the watchdog. Returns when the device is open, its time-out was read back and it has taken its first pet. An
   * armed watchdog is left as it is. Call it before the first guest starts here. @throws QuorateError with the keeper's
   * reason
   */
  async arm(): Promise<KeeperStatus> {
    return (await this.#ask("arm")) as KeeperStatus;
  }

  /** Closes the watchdog and verifies that. Call it only when nothing under HA runs here. @throws QuorateError */
  async disarm(): Promise<KeeperStatus> {
    return (await this.#ask("disarm")) as KeeperStatus;
  }

  /**
   * Lets the watchdog reset the host within its time-out. This cannot be taken back.
   * @throws QuorateError NotArmed: nothing will reset it.
   */
  async expire(): Promise<KeeperStatus> {
    return (await this.#ask("expire")) as KeeperStatus;
  }

  /** The last answer of corosync. */
  async quorum(): Promise<QuorumReply> {
    return (await this.#ask("quorum")) as QuorumReply;
  }

  /** Corosync's configuration and links. @throws QuorateError also when corosync does not answer */
  async cmap(): Promise<CmapReply> {
    return (await this.#ask("cmap")) as CmapReply;
  }

  /** Its clock, in milliseconds. */
  async clock(): Promise<number> {
    return ((await this.#ask("clock")) as ClockReply).nowMs;
  }

  /**
   * Tells it that a renewal of the node's Lease was accepted. @param sentAtMs its clock, asked for before the renewal
   * was sent. @throws QuorateError
   */
  async renewed(sentAtMs: number): Promise<KeeperStatus> {
    return (await this.#ask("renewed", { sentAtMs })) as KeeperStatus;
  }

  /**
   * Tells it when a quorum override ends. Undefined: corosync runs without one.
   * @throws QuorateError, also from a keeper of an earlier release
   */
  async override(override: OverrideLimit | undefined): Promise<KeeperStatus> {
    return (await this.#ask("override", override === undefined ? {} : { override })) as KeeperStatus;
  }

  /** Ends the connection that is kept. */
  close(): void {
    this.#keeps = false;
    this.#kept?.close();
  }

  /** @throws QuorateError: KeeperUnreachable (transient), or what the keeper refused with (environment) */
  async #ask(op: Operation, more: Omit<Request, "op"> = {}): Promise<Exclude<Reply, Refusal>> {
    const reply = await this.#exchange({ op, ...more });
    if (reply.ok) return reply;
    throw new QuorateError(
      { class: "environment", reason: reply.reason },
      `the keeper refused to ${op}: ${reply.message}`,
    );
  }

  async #exchange(request: Request): Promise<Reply> {
    const { op } = request;
    if (typeof this.#way !== "string") {
      return this.#way(request, this.#timeoutMs).catch((error: unknown) => {
        throw unreachable(String(error));
      });
    }
    const isQuestion = QUESTIONS.includes(op);
    const kept = isQuestion ? this.#takeKept() : undefined;
    const line = kept ?? new Line(this.#way);
    let said: string;
    try {
      said = await line.ask(JSON.stringify(request), this.#timeoutMs);
    } catch (error) {
      line.close();
      // The keeper has just closed the connection, or was restarted.
      if (kept !== undefined && !(error instanceof NoReply)) return this.#exchange(request);
      throw unreachable(error instanceof NoReply ? `no reply to ${op} within ${this.#timeoutMs} ms` : String(error));
    }
    if (this.#keeps && isQuestion && this.#kept === undefined) this.#kept = line;
    else line.close();
    try {
      return JSON.parse(said) as Reply;
    } catch {
      throw unreachable("its reply is not JSON");
    }
  }

  #takeKept(): Line | undefined {
    const line = this.#kept;
    this.#kept = undefined;
    return line?.isOpen === true ? line : undefined;
  }
}

class NoReply extends Error {}

/** A connection for one request at a time. An idle one does not keep the process alive. */
class Line {
  readonly #socket: Socket;
  #said = "";
  #asked: PromiseWithResolvers<string> | undefined;

  constructor(path: string) {
    this.#socket = connect(path).setEncoding("utf8");
    this.#socket.on("data", (chunk: string) => this.#hear(chunk));
    this.#socket.on("error", (error) => this.#end(error.message));
    this.#socket.on("end", () => this.#end("it closed the connection"));
    this.#socket.on("close", () => this.#end("it closed the connection"));
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** @throws NoReply, or in words how the connection ended */
  async ask(request: string, timeoutMs: number): Promise<string> {
    const asked = Promise.withResolvers<string>();
    this.#asked = asked;
    const timer = setTimeout(() => asked.reject(new NoReply()), timeoutMs);
    this.#socket.ref();
    this.#socket.write(`${request}\n`);
    try {
      return await asked.promise;
    } finally {
      clearTimeout(timer);
      this.#asked = undefined;
      this.#socket.unref();
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  #hear(chunk: string): void {
    this.#said += chunk;
    const [line, ...more] = this.#said.split("\n");
    if (more.length === 0) return;
    this.#said = "";
    // An unexpected message could be mistaken for the next reply.
    if (this.#asked === undefined || more.join("") !== "") this.close();
    this.#asked?.resolve(line ?? "");
  }

  #end(why: string): void {
    this.close();
    this.#asked?.reject(why);
  }
}

function unreachable(why: string): QuorateError {
  return new QuorateError(
    "KeeperUnreachable",
    `the keeper on this host does not answer (${why}); see that quorate-keeper.service runs there`,
  );
}
