import { connect, type Socket } from "node:net";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";

interface Answer {
  readonly id?: number;
  readonly return?: unknown;
  readonly error?: { readonly desc: string };
  readonly event?: string;
}

/**
 * A connection to QEMU itself (QMP) or to the guest agent inside of the machine. Both take commands as lines of JSON.
 */
export class JsonChannel {
  readonly #socket: Socket;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #onEvent: (event: string) => void;
  #next = 1;
  #unfinished = "";

  private constructor(socket: Socket, onEvent: (event: string) => void) {
    this.#socket = socket;
    this.#onEvent = onEvent;
    socket.setEncoding("utf8").on("data", (text: string) => this.#received(text));
    socket.on("error", () => {});
    socket.on("close", () => {
      for (const { reject } of this.#waiting.values()) reject(new QuorateError("NoAnswer", "the machine has ended"));
    });
  }

  /** @throws Error while nobody listens there */
  static async open(path: string, onEvent: (event: string) => void = () => {}): Promise<JsonChannel> {
    const opened = Promise.withResolvers<void>();
    const socket = connect(path, opened.resolve).once("error", opened.reject);
    await opened.promise;
    return new JsonChannel(socket, onEvent);
  }

  /** @throws QuorateError NoAnswer, or QmpRefused with the reason */
  async ask(command: string, args: Readonly<Record<string, unknown>> = {}, timeoutMs = 30_000): Promise<unknown> {
    const id = this.#next++;
    const answer = Promise.withResolvers<unknown>();
    const late = new AbortController();
    this.#waiting.set(id, answer);
    this.#socket.write(`${JSON.stringify({ execute: command, arguments: args, id })}\n`);
    const limit = systemClock.sleep(timeoutMs, late.signal).then(
      () => answer.reject(new QuorateError("NoAnswer", `no answer to ${command} within ${timeoutMs} ms`)),
      () => {},
    );
    try {
      return await answer.promise;
    } finally {
      this.#waiting.delete(id);
      late.abort();
      await limit;
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  #received(text: string): void {
    const lines = (this.#unfinished + text).split("\n");
    this.#unfinished = lines.pop() ?? "";
    for (const line of lines) {
      const answer = parsed(line);
      if (answer?.event !== undefined) this.#onEvent(answer.event);
      const waiting = this.#waiting.get(answer?.id ?? 0);
      if (answer?.error === undefined) waiting?.resolve(answer?.return);
      else waiting?.reject(new QuorateError("QmpRefused", answer.error.desc));
    }
  }
}

/** Ignores partial lines, which a snapshot restore or a reset can leave. */
function parsed(line: string): Answer | undefined {
  try {
    return JSON.parse(line) as Answer;
  } catch {
    return undefined;
  }
}
