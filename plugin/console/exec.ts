import type { Duplex } from "node:stream";
import { readFrame, sendFrame } from "../../controllers/relay/index.ts";
import { usageError } from "../shared/failures.ts";
import { openGuest } from "./guest.ts";
import type { SessionContext } from "./session.ts";

export interface ExecOptions {
  readonly stdin: boolean;
  readonly tty: boolean;
}

/** Runs a command in a container guest with this process's stdio, without retries. @returns its exit code */
export async function execIn(place: SessionContext, name: string, command: readonly string[], options: ExecOptions) {
  const { stdin, stdout, stderr } = process;
  if (options.tty && !stdin.isTTY) throw usageError("--tty needs a terminal as input; leave it out");
  const type = /^[\w.+-]{1,64}$/.exec(process.env.TERM ?? "")?.[0] ?? "xterm";
  const terminal = options.tty ? { name: type, rows: stdout.rows || 24, columns: stdout.columns || 80 } : undefined;
  const { tunnel } = await openGuest(place, { name, type: "Exec" });
  const isRaw = options.tty && options.stdin;
  const sendSize = () => void sendFrame(tunnel, "Size", `${stdout.rows || 24} ${stdout.columns || 80}`);
  try {
    await sendFrame(tunnel, "Request", JSON.stringify({ command, terminal, followsSize: options.tty }));
    if (isRaw) stdin.setRawMode(true);
    if (options.stdin) passInput(tunnel).catch(() => {});
    else if (!options.tty) await sendFrame(tunnel, "Input", "");
    for (;;) {
      const { kind, data } = await readFrame(tunnel);
      if (kind === "ExitCode") return Number(data.toString()) & 255;
      if (kind === "Size") {
        // Send the terminal's size again, because the user may have resized it while connecting.
        sendSize();
        stdout.on("resize", sendSize);
      } else await new Promise((resolve) => (kind === "Errors" ? stderr : stdout).write(data, resolve));
    }
  } finally {
    stdout.off("resize", sendSize);
    if (isRaw) stdin.setRawMode(false);
    stdin.destroy();
    tunnel.destroy();
  }
}

async function passInput(tunnel: Duplex): Promise<void> {
  for await (const data of process.stdin) await sendFrame(tunnel, "Input", data);
  await sendFrame(tunnel, "Input", "");
}
