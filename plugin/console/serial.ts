import type { Duplex, Writable } from "node:stream";
import { QuorateError } from "../../lib/errors.ts";
import { ConsoleInput, INPUT_BLOCKED } from "../shared/console-input.ts";
import { sanitize } from "../shared/sanitize.ts";
import { withoutCursorQueries } from "./cursor-queries.ts";
import { stayConnected } from "./guest.ts";
import type { SessionContext } from "./session.ts";

/** The key that leaves the serial console: Ctrl-], as in telnet and virsh. */
const ESCAPE = 0x1d;
const CTRL_C = 0x03;
const INTERRUPTED =
  "the console was disconnected while input was on its way, so the rest is not sent; check what the guest has run, and clear its line with Ctrl-U";

export interface SerialOptions {
  readonly wait: boolean;
  /** After the end of piped input: how long the guest must be silent before the command ends, in milliseconds. */
  readonly idleTimeout: number;
}

/** Connects standard input and output to the serial console of a guest. */
export async function serialConsole(
  place: Omit<SessionContext, "signal">,
  name: string,
  options: SerialOptions,
): Promise<void> {
  const { stdin, stdout, stderr } = process;
  const leave = new AbortController();
  const tell = (line: string) => stderr.write(`${stderr.isTTY ? "\r\n" : ""}[${sanitize(line)}]\n`);
  const input = new ConsoleInput(() => place.clock.elapsedMs());
  const attach = stdin.isTTY ? fromTerminal(leave, input, tell) : fromPipe(leave, input, options.idleTimeout);
  const filter = stdout.isTTY && !stdin.isTTY ? withoutCursorQueries() : undefined;
  filter?.pipe(stdout);
  const output: Writable = filter ?? stdout;
  const use = async (tunnel: Duplex) => {
    tunnel.on("data", () => input.received()).pipe(output, { end: false });
    await attach(tunnel);
    tunnel.unpipe(output);
  };
  if (stdin.isTTY) stderr.write("Leave with Ctrl-]. Press Enter for a prompt.");
  try {
    await stayConnected(
      { ...place, signal: leave.signal },
      { name, type: "Serial" },
      { use, tell, wait: options.wait },
    );
    if (leave.signal.reason instanceof QuorateError) throw leave.signal.reason;
  } finally {
    if (stdin.isTTY) stdin.setRawMode(false);
    if (stdin.isTTY || stdout.isTTY) stderr.write("\n");
    stdin.destroy();
  }
}

type Attach = (tunnel: Duplex) => Promise<unknown>;

/** Forwards keystrokes to the guest's console. Drops them while disconnected: later, they could hit another prompt. */
function fromTerminal(leave: AbortController, input: ConsoleInput, tell: (line: string) => void): Attach {
  let current: Duplex | undefined;
  process.stdin.setRawMode(true).on("end", () => leave.abort());
  process.stdin.on("data", (keys: Buffer) => {
    const isConnected = current?.writable === true;
    if (keys.includes(ESCAPE) || (!isConnected && keys.includes(CTRL_C))) leave.abort();
    else if (input.admits(keys.toString("latin1"), isConnected)) current?.write(keys);
    else if (isConnected && keys.includes("\r")) tell(INPUT_BLOCKED);
  });
  return async (tunnel) => {
    current = tunnel;
    if (input.isBlocked) tell(INPUT_BLOCKED);
    await closed(tunnel);
    input.disconnected();
  };
}

/**
 * Forwards piped input, holding it while disconnected. After EOF, exits when the guest is idle or disconnects.
 * Input that follows a possible gap aborts `leave` with an error.
 */
function fromPipe(leave: AbortController, input: ConsoleInput, idleMs: number): Attach {
  const { stdin } = process;
  const end = () => leave.abort();
  const putBack = (keys: Buffer) => stdin.pause().unshift(keys);
  const refuse = () => leave.abort(new QuorateError("InputInterrupted", INTERRUPTED));
  return async (tunnel) => {
    if (input.isBlocked) return closed(tunnel);
    stdin.off("end", end).off("data", putBack);
    let idle: NodeJS.Timeout | undefined;
    const awaitSilence = () => {
      idle = setTimeout(() => (tunnel.isPaused() ? idle?.refresh() : leave.abort()), idleMs);
    };
    tunnel.on("data", () => idle?.refresh());
    if (stdin.readableEnded) awaitSilence();
    const note = (keys: Buffer) => input.admits(keys.toString("latin1"), true);
    stdin.once("end", awaitSilence).pipe(tunnel, { end: false });
    stdin.on("data", note);
    await closed(tunnel);
    stdin.off("end", awaitSilence).off("data", note).unpipe(tunnel);
    clearTimeout(idle);
    if (stdin.readableEnded) return end();
    input.disconnected();
    if (input.isBlocked) return void stdin.once("end", end).once("data", refuse).resume();
    // Detect the end of stdin while the console is disconnected. A paused stream would not emit "end", so resume it. If
    // input arrives instead, `putBack` saves it for the next connection.
    stdin.once("end", end).once("data", putBack).resume();
  };
}

function closed(tunnel: Duplex): Promise<unknown> {
  return new Promise((resolve) => (tunnel.destroyed ? resolve(undefined) : tunnel.once("close", resolve)));
}
