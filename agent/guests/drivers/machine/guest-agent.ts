import { randomInt } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { QuorateError } from "../../../../lib/errors.ts";
import { parseJson } from "../../../../lib/json.ts";
import { withShortPath } from "../../../host/index.ts";

/** The guest agent's socket in the machine's runtime folder. */
export const AGENT_SOCKET = "agent.sock";
/** The most bytes read from one QEMU guest agent connection: enough to list a guest's many network interfaces. */
const MOST_BYTES = 256 * 1024;
/** A byte that is invalid in JSON. It makes the guest agent drop a partial message from an earlier connection. */
const RESET = "\xff";

/**
 * One connection to the QEMU guest agent in a machine. The guest is not trusted: it may send anything, or never answer.
 * Commands have no timeout, so the caller must add one. Errors: `NoAnswer`, `QmpRefused`.
 */
export class GuestAgent implements Disposable {
  readonly #socket: Socket;
  /** The commands that await a reply, oldest first. The QEMU guest agent replies in that order. */
  readonly #waiting: PromiseWithResolvers<unknown>[] = [];
  /** The id sent on connecting. Replies before the QEMU guest agent echoes it belong to an earlier connection. */
  #greeting: number | undefined = randomInt(2 ** 16, 2 ** 31);
  #unfinished = "";

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setEncoding("latin1").on("data", (text: string) => this.#received(text));
    socket.on("error", (error) => this.#fail(error.message));
    socket.on("close", () => this.#fail("the connection was closed"));
    socket.write(RESET, "latin1");
    this.#send({ execute: "guest-sync-delimited", arguments: { id: this.#greeting } });
  }

  /** Connects to the guest agent's socket. QEMU accepts the connection even if no guest agent runs in the machine. */
  static async connect(folder: string): Promise<GuestAgent> {
    return withShortPath(folder, AGENT_SOCKET, async (path) => {
      const agent = new GuestAgent(connect({ path }));
      await once(agent.#socket, "connect");
      return agent;
    }).catch(({ code }: NodeJS.ErrnoException) => {
      const remedy = "a machine gets it at its first start with machine.agent: Enabled";
      throw new QuorateError("NoAnswer", `no channel to the guest agent (${code}); ${remedy}`);
    });
  }

  /** Sends a command to the QEMU guest agent at once, even if an earlier command has no reply yet. */
  async command(execute: string, args?: object): Promise<unknown> {
    if (this.#socket.destroyed) throw new QuorateError("NoAnswer", "the guest agent: the connection is closed");
    const answer = Promise.withResolvers<unknown>();
    this.#waiting.push(answer);
    this.#send({ execute, arguments: args });
    return answer.promise;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #send(message: object): void {
    this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  #received(text: string): void {
    if (this.#socket.bytesRead > MOST_BYTES) {
      this.#fail("it sends too much");
      return;
    }
    const lines = (this.#unfinished + text).split("\n");
    this.#unfinished = lines.pop() ?? "";
    for (const line of lines) {
      const answer = parseJson(line.slice(line.lastIndexOf(RESET) + 1)) as Answer | undefined;
      if (this.#greeting !== undefined) {
        if (answer?.return === this.#greeting) this.#greeting = undefined;
      } else if (answer?.return !== undefined) this.#waiting.shift()?.resolve(answer.return);
      else this.#waiting.shift()?.reject(refused(answer?.error?.desc));
    }
  }

  #fail(why: string): void {
    for (const { reject } of this.#waiting.splice(0)) reject(new QuorateError("NoAnswer", `the guest agent: ${why}`));
    this.#socket.destroy();
  }
}

type Answer = { return?: unknown; error?: { desc?: unknown } };

/** Sanitizes the guest's error text, which ends up in logs and on terminals. */
function refused(why: unknown): QuorateError {
  const printable = typeof why === "string" ? why.slice(0, 120).replaceAll(/[^ -~]/g, "?") : "";
  return new QuorateError("QmpRefused", `the guest agent refused: ${JSON.stringify(printable)}`);
}
