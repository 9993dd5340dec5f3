import type { Duplex, Writable } from "node:stream";
import { sanitize } from "../shared/sanitize.ts";
import { withoutCursorQueries } from "./cursor-queries.ts";
import { stayConnected } from "./guest.ts";
import type { SessionContext } from "./session.ts";

/** The key that leaves the serial console: Ctrl-], as in telnet and virsh. */
const ESCAPE = 0x1d;
const CTRL_C = 0x03;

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
  const attach = stdin.isTTY ? fromTerminal(leave) : fromPipe(leave, options.idleTimeout);
  const tell = (line: string) => stderr.write(`${stderr.isTTY ? "\r\n" : ""}[${sanitize(line)}]\n`);
  const filter = stdout.isTTY && !stdin.isTTY ? withoutCursorQueries() : undefined;
  filter?.pipe(stdout);
  const output: Writable = filter ?? stdout;
  const use = async (tunnel: Duplex) => {
    tunnel.pipe(output, { end: false });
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
  } finally {
    if (stdin.isTTY) stdin.setRawMode(false);
    if (stdin.isTTY || stdout.isTTY) stderr.write("\n");
    stdin.destroy();
  }
}

type Attach = (tunnel: Duplex) => Promise<unknown>;

/** Forwards keystrokes to the guest's console. Drops them while disconnected: later, they could hit another prompt. */
function fromTerminal(leave: AbortController): Attach {
  let current: Duplex | undefined;
  process.stdin.setRawMode(true).on("end", () => leave.abort());
  process.stdin.on("data", (keys: Buffer) => {
    const isConnected = current?.writable === true;
    if (keys.includes(ESCAPE) || (!isConnected && keys.includes(CTRL_C))) leave.abort();
    else if (isConnected) current?.write(keys);
  });
  return (tunnel) => {
    current = tunnel;
    return closed(tunnel);
  };
}

/** Forwards piped input, holding it while disconnected. After EOF, exits when the guest is idle or disconnects. */
function fromPipe(leave: AbortController, idleMs: number): Attach {
  const { stdin } = process;
  const end = () => leave.abort();
  const putBack = (input: Buffer) => stdin.pause().unshift(input);
  return async (tunnel) => {
    stdin.off("end", end).off("data", putBack);
    let idle: NodeJS.Timeout | undefined;
    const awaitSilence = () => {
      idle = setTimeout(() => (tunnel.isPaused() ? idle?.refresh() : leave.abort()), idleMs);
    };
    tunnel.on("data", () => idle?.refresh());
    if (stdin.readableEnded) awaitSilence();
    stdin.once("end", awaitSilence).pipe(tunnel, { end: false });
    await closed(tunnel);
    stdin.off("end", awaitSilence).unpipe(tunnel);
    clearTimeout(idle);
    if (stdin.readableEnded) return end();
    // Detect the end of stdin while the console is disconnected. A paused stream would not emit "end", so resume it. If
    // input arrives instead, `putBack` saves it for the next connection.
    stdin.once("end", end).once("data", putBack).resume();
  };
}

function closed(tunnel: Duplex): Promise<unknown> {
  return new Promise((resolve) => (tunnel.destroyed ? resolve(undefined) : tunnel.once("close", resolve)));
}
