import { connect, type Socket } from "node:net";
import { QuorateError } from "../../../../lib/errors.ts";
import { type Host, sendDisk, sendOpenDescriptor, withShortPath } from "../../../host/index.ts";
import type { Disk } from "../driver.ts";

const TIMEOUT_MS = 5_000;
const LONGEST_LINE = 16 * 1024 * 1024;

export interface QmpEvent {
  readonly event: string;
  readonly data: unknown;
}

/** Sends QMP commands to one QEMU, directly or through libvirt. */
export type Commands = Pick<QmpClient, "command">;

interface Waiting {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: QuorateError) => void;
  readonly timer: NodeJS.Timeout;
}

/**
 * One connection of the QEMU Machine Protocol. QEMU serves one client at a time on a socket. Errors: `NoAnswer`
 * (transient: the machine's state is unknown) and `QmpRefused` (QEMU's own error).
 */
export class QmpClient implements Disposable {
  readonly #socket: Socket;
  readonly #waiting = new Map<number, Waiting>();
  readonly #onEvent: (event: QmpEvent) => void;
  #greeted: (() => void) | undefined;
  #next = 1;
  #unfinished = "";

  private constructor(socket: Socket, onEvent: (event: QmpEvent) => void) {
    this.#socket = socket;
    this.#onEvent = onEvent;
    // Split lines without `node:readline`, which would intercept the socket's errors before the listeners below.
    socket.setEncoding("utf8").on("data", (text: string) => this.#received(text));
    socket.on("error", (error) => this.#fail(error.message));
    socket.on("close", () => this.#fail("the connection was closed"));
  }

  /** Connects to the QMP socket `<folder>/<name>`, and sends `qmp_capabilities`. The path may have any length. */
  static async connect(
    folder: string,
    name: string,
    options: { timeoutMs?: number; onEvent?: (event: QmpEvent) => void } = {},
  ): Promise<QmpClient> {
    const timeoutMs = options.timeoutMs ?? TIMEOUT_MS;
    let socket: Socket | undefined;
    try {
      socket = await withShortPath(folder, name, (path) => connected(path, timeoutMs)).catch((error: Error) => {
        throw error instanceof QuorateError ? error : noAnswer(error.message);
      });
      const client = new QmpClient(socket, options.onEvent ?? (() => {}));
      await client.#greeting(timeoutMs);
      await client.command("qmp_capabilities", undefined, timeoutMs);
      return client;
    } catch (error) {
      socket?.destroy();
      throw error;
    }
  }

  async command(name: string, args?: Readonly<Record<string, unknown>>, timeoutMs = TIMEOUT_MS): Promise<unknown> {
    if (this.#socket.destroyed) throw noAnswer("the connection is closed");
    const id = this.#next++;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiting.delete(id);
        reject(noAnswer(`no answer to ${name} within ${timeoutMs} ms`));
      }, timeoutMs);
      this.#waiting.set(id, { resolve, reject, timer });
      this.#socket.write(
        `${JSON.stringify({ execute: name, id, ...(args === undefined ? {} : { arguments: args }) })}\n`,
      );
    });
  }

  /** Passes QEMU a disk that its sandbox would not let it open. `use` gets an fdset path, valid during the call. */
  async withDisk(host: Host, disk: Disk, use: (path: string) => Promise<unknown>): Promise<void> {
    await sendDisk(host, this.#socket, disk);
    const { "fdset-id": id } = (await this.command("add-fd")) as { "fdset-id": number };
    try {
      await use(`/dev/fdset/${id}`);
    } finally {
      await this.command("remove-fd", { "fdset-id": id });
    }
  }

  /** Passes a file descriptor to QEMU with `getfd`. Later QMP commands refer to it as `fdname`. */
  async giveDescriptor(fdname: string, descriptor: number): Promise<void> {
    await sendOpenDescriptor(this.#socket, descriptor);
    await this.command("getfd", { fdname });
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  unref(): void {
    this.#socket.unref();
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  async #greeting(timeoutMs: number): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => reject(noAnswer(`no greeting within ${timeoutMs} ms; does another client hold it?`)),
        timeoutMs,
      );
      const done = (settle: () => void) => () => {
        clearTimeout(timer);
        settle();
      };
      this.#greeted = done(resolve);
      this.#socket.once(
        "close",
        done(() => reject(noAnswer("closed before the greeting"))),
      );
    });
  }

  #received(text: string): void {
    const lines = (this.#unfinished + text).split("\n");
    this.#unfinished = lines.pop() ?? "";
    for (const line of lines) this.#line(line);
    if (this.#unfinished.length > LONGEST_LINE) this.#fail("it sent a line without end");
  }

  #line(line: string): void {
    let message: unknown;
    try {
      message = JSON.parse(line);
    } catch {
      this.#fail("it sent what is no JSON");
      return;
    }
    if (typeof message !== "object" || message === null) return;
    if ("QMP" in message) this.#greeted?.();
    else if ("event" in message)
      this.#onEvent({ event: String(message.event), data: "data" in message ? message.data : undefined });
    else if ("id" in message && typeof message.id === "number") this.#answer(message.id, message);
  }

  #answer(id: number, message: object): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return;
    this.#waiting.delete(id);
    clearTimeout(waiting.timer);
    if ("return" in message) {
      waiting.resolve(message.return);
      return;
    }
    const error: unknown = "error" in message ? message.error : undefined;
    const text =
      typeof error === "object" && error !== null && "desc" in error ? String(error.desc) : "no reason given";
    waiting.reject(new QuorateError("QmpRefused", `QEMU refused: ${text}`));
  }

  #fail(why: string): void {
    for (const { reject, timer } of this.#waiting.values()) {
      clearTimeout(timer);
      reject(noAnswer(why));
    }
    this.#waiting.clear();
    this.#socket.destroy();
  }
}

async function connected(path: string, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path });
    const timer = setTimeout(() => socket.destroy(new Error(`not connected within ${timeoutMs} ms`)), timeoutMs);
    // Keep this listener after connecting: a socket error without a listener would crash the agent.
    socket.on("error", (error) => {
      clearTimeout(timer);
      reject(noAnswer(error.message));
    });
    socket.once("connect", () => {
      clearTimeout(timer);
      resolve(socket);
    });
  });
}

function noAnswer(why: string): QuorateError {
  return new QuorateError("NoAnswer", `QEMU's control socket: ${why}`);
}
