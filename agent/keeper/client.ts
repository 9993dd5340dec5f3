import { connect, type Socket } from "node:net";
import { QuorateError } from "../../lib/errors.ts";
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

/** Idempotent requests, which are safe to retry. */
const QUESTIONS: readonly Operation[] = ["hello", "status", "quorum", "cmap", "clock", "renewed"];

/** In-process transport to a keeper, for simulations. Rejects with a message on timeout. */
export type KeeperTransport = (request: Request, timeoutMs: number) => Promise<Reply>;

/** The agent's client of the keeper. It retries only idempotent requests, never commands such as `arm`. */
export class KeeperClient {
  readonly #transport: string | KeeperTransport;
  readonly #timeoutMs: number;
  #keeps: boolean;
  /** An idle connection, kept for the next query. The keeper closes it after an idle timeout. */
  #kept: Connection | undefined;

  /**
   * @param way the socket path as this process sees it (`host.path(SOCKET_PATH)`), or an in-process transport
   * @param options.keeps reuse one connection for queries until `close`
   */
  constructor(way: string | KeeperTransport, options: { timeoutMs?: number; keeps?: boolean } = {}) {
    this.#transport = way;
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
   * Arms the watchdog, unless it is armed. Returns after the device is open, its timeout is verified and it has been
   * petted. Call this before the first guest starts on the host. @throws QuorateError with the keeper's reason
   */
  async arm(): Promise<KeeperStatus> {
    return (await this.#ask("arm")) as KeeperStatus;
  }

  /** Disarms the watchdog, and verifies that it stopped. Call it only while no HA guest runs on this host. */
  async disarm(): Promise<KeeperStatus> {
    return (await this.#ask("disarm")) as KeeperStatus;
  }

  /**
   * Stops petting irrevocably, so the watchdog resets the host within its timeout.
   * @throws QuorateError NotArmed: the host will not be reset
   */
  async expire(): Promise<KeeperStatus> {
    return (await this.#ask("expire")) as KeeperStatus;
  }

  async quorum(): Promise<QuorumReply> {
    return (await this.#ask("quorum")) as QuorumReply;
  }

  /** Corosync's configuration and links. @throws QuorateError also when corosync does not answer */
  async cmap(): Promise<CmapReply> {
    return (await this.#ask("cmap")) as CmapReply;
  }

  /** Reads the keeper's clock, in milliseconds. */
  async clock(): Promise<number> {
    return ((await this.#ask("clock")) as ClockReply).nowMs;
  }

  /**
   * Notifies the keeper that the API server accepted a renewal of the node's Lease.
   * @param sentAtMs the keeper's clock, read before the renewal was sent. @throws QuorateError
   */
  async renewed(sentAtMs: number): Promise<KeeperStatus> {
    return (await this.#ask("renewed", { sentAtMs })) as KeeperStatus;
  }

  /**
   * Sets or clears the keeper's expiry time for `spec.quorumOverride`, which lets a minority of hosts run guests.
   * @throws QuorateError
   */
  async override(override: OverrideLimit | undefined): Promise<KeeperStatus> {
    return (await this.#ask("override", override === undefined ? {} : { override })) as KeeperStatus;
  }

  /** Closes the idle connection, and stops reusing connections. */
  close(): void {
    this.#keeps = false;
    this.#kept?.close();
  }

  /** Sends one request to the keeper. @throws QuorateError KeeperUnreachable, or the keeper's reason for refusing */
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
    if (typeof this.#transport !== "string") {
      return this.#transport(request, this.#timeoutMs).catch((error: unknown) => {
        throw unreachable(String(error));
      });
    }
    const isQuestion = QUESTIONS.includes(op);
    const kept = isQuestion ? this.#takeKept() : undefined;
    const line = kept ?? new Connection(this.#transport);
    let response: string;
    try {
      response = await line.ask(JSON.stringify(request), this.#timeoutMs);
    } catch (error) {
      line.close();
      // Retry on a new connection: the keeper may have closed the reused one, or restarted.
      if (kept !== undefined && !(error instanceof NoReply)) return this.#exchange(request);
      throw unreachable(error instanceof NoReply ? `no reply to ${op} within ${this.#timeoutMs} ms` : String(error));
    }
    if (this.#keeps && isQuestion && this.#kept === undefined) this.#kept = line;
    else line.close();
    try {
      return JSON.parse(response) as Reply;
    } catch {
      throw unreachable("its reply is not JSON");
    }
  }

  #takeKept(): Connection | undefined {
    const line = this.#kept;
    this.#kept = undefined;
    return line?.isOpen === true ? line : undefined;
  }
}

class NoReply extends Error {}

/** A connection for one request at a time. An idle one does not keep the process alive. */
class Connection {
  readonly #socket: Socket;
  #buffer = "";
  #asked: PromiseWithResolvers<string> | undefined;

  constructor(path: string) {
    this.#socket = connect(path).setEncoding("utf8");
    this.#socket.on("data", (chunk: string) => this.#onData(chunk));
    this.#socket.on("error", (error) => this.#end(error.message));
    this.#socket.on("end", () => this.#end("it closed the connection"));
    this.#socket.on("close", () => this.#end("it closed the connection"));
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Sends one request to the keeper. @throws NoReply on timeout, or a string with the cause of a disconnect */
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

  #onData(chunk: string): void {
    this.#buffer += chunk;
    const [line, ...more] = this.#buffer.split("\n");
    if (more.length === 0) return;
    this.#buffer = "";
    // Close the connection on unrequested data, which could be mistaken for the next reply.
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
