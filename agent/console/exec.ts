import { once } from "node:events";
import { constants } from "node:os";
import type { Duplex, Readable, Writable } from "node:stream";
import { QuorateError } from "../../lib/errors.ts";
import { readPiece, sendPiece } from "../../relay/index.ts";
import type { ConsoleAccess, Execution } from "../guests/index.ts";

type Start = (execution: Execution) => ReturnType<NonNullable<ConsoleAccess["exec"]>>;

/** Runs the command that the user sends. It is not in the session's object, because its arguments may be secret. */
export async function serveExec(tunnel: Duplex, start: Start): Promise<void> {
  const child = await start(executionOf((await readPiece(tunnel)).data));
  const ended = once(child, "close") as Promise<[number | null, NodeJS.Signals]>;
  const end = () => {
    child.kill("SIGKILL");
    // What it started in the guest may hold them open.
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
  };
  tunnel.once("close", end);
  passInput(tunnel, child.stdin).catch(end);
  const pass = async (kind: "Output" | "Errors", from: Readable) => {
    for await (const data of from) await sendPiece(tunnel, kind, data);
  };
  const passed = Promise.allSettled([pass("Output", child.stdout), pass("Errors", child.stderr)]);
  const [[code, signal]] = await Promise.all([ended, passed]);
  await sendPiece(tunnel, "ExitCode", String(code ?? 128 + constants.signals[signal]));
}

/** Until the tunnel ends, which throws. */
async function passInput(tunnel: Duplex, stdin: Writable): Promise<never> {
  stdin.on("error", () => {});
  for (;;) {
    const { data } = await readPiece(tunnel);
    if (data.length === 0) stdin.end();
    else await new Promise((resolve) => stdin.write(data, resolve));
  }
}

function executionOf(request: Buffer): Execution {
  const isSize = (value: number) => Number.isInteger(value) && value >= 0 && value < 10_000;
  try {
    const { command, terminal } = JSON.parse(request.toString()) as Execution;
    const isCommand = command.length > 0 && command.every((word) => typeof word === "string" && !word.includes("\0"));
    const isTerminal =
      terminal === undefined ||
      (/^[\w.+-]{1,64}$/.test(terminal.name) && isSize(terminal.rows) && isSize(terminal.columns));
    if (isCommand && isTerminal) return { command, ...(terminal && { terminal }) };
  } catch {}
  throw new QuorateError("ProtocolError", "the request names no valid command; use the plugin of the agents' release");
}
