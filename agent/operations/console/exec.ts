import { once } from "node:events";
import { constants } from "node:os";
import type { Duplex, Readable } from "node:stream";
import { readFrame, sendFrame } from "../../../controllers/relay/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { ConsoleAccess, Execution } from "../../guests/drivers/index.ts";

type Request = Execution & { readonly followsSize: boolean };
type Start = (execution: Execution) => ReturnType<NonNullable<ConsoleAccess["exec"]>>;

/**
 * Runs a user's command in a guest. The command line may contain secrets, so it is read from the user's connection, and
 * is not stored in the ConsoleSession.
 */
export async function serveExec(tunnel: Duplex, start: Start): Promise<void> {
  const { followsSize, ...execution } = executionOf((await readFrame(tunnel)).data);
  const child = await start(execution);
  const ended = once(child, "close") as Promise<[number | null, NodeJS.Signals]>;
  const end = () => {
    child.kill("SIGKILL");
    // Close the killed command's stdio explicitly: its child processes in the guest may hold the pipes open.
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
  };
  tunnel.once("close", end);
  passInput(tunnel, child).catch(end);
  if (followsSize) sendFrame(tunnel, "Size", "").catch(end);
  const pass = async (kind: "Output" | "Errors", from: Readable) => {
    for await (const data of from) await sendFrame(tunnel, kind, data);
  };
  const passed = Promise.allSettled([pass("Output", child.stdout), pass("Errors", child.stderr)]);
  const [[code, signal]] = await Promise.all([ended, passed]);
  await sendFrame(tunnel, "ExitCode", String(code ?? 128 + constants.signals[signal]));
}

/** Forwards input and terminal resizes to the command. Throws when the tunnel closes. */
async function passInput(tunnel: Duplex, { stdin, resize }: Awaited<ReturnType<Start>>): Promise<never> {
  stdin.on("error", () => {});
  for (;;) {
    const { kind, data } = await readFrame(tunnel);
    if (kind === "Size") {
      const [rows = -1, columns = -1] = data.toString().split(" ").map(Number);
      if (isSize(rows) && isSize(columns)) resize?.(rows, columns);
    } else if (data.length === 0) stdin.end();
    else await new Promise((resolve) => stdin.write(data, resolve));
  }
}

function isSize(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value < 10_000;
}

function executionOf(request: Buffer): Request {
  try {
    const { command, terminal, followsSize } = JSON.parse(request.toString()) as Request;
    const isCommand = command.length > 0 && command.every((arg) => typeof arg === "string" && !arg.includes("\0"));
    const isTerminal =
      terminal === undefined ||
      (/^[\w.+-]{1,64}$/.test(terminal.name) && isSize(terminal.rows) && isSize(terminal.columns));
    if (isCommand && isTerminal) return { command, ...(terminal && { terminal }), followsSize: followsSize === true };
  } catch {}
  throw new QuorateError("ProtocolError", "the request names no valid command; use the plugin of the agents' release");
}
