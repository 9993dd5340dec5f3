import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { API_PORT } from "./network.ts";
import type { CommandPrefix } from "./run.ts";

/**
 * Opens a port on the machine's loopback and starts the process of the lab that forwards it to an API server.
 * Returns the port; it stays open until that process ends.
 */
export async function startForwarder(
  inside: CommandPrefix,
  addresses: readonly string[],
  log: string,
): Promise<number> {
  const server = createServer();
  server.listen({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const script = join(import.meta.dirname, "forwarder.ts");
  const node = [process.execPath, "--disable-warning=ExperimentalWarning", script];
  const [program = "", ...args] = [...inside, ...node, String(API_PORT), ...addresses];
  const output = openSync(log, "a");
  const child = spawn(program, args, { stdio: ["ignore", output, output, "ipc"], detached: true });
  closeSync(output);
  try {
    await new Promise<void>((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", () => reject(new QuorateError("NotStarted", `the forwarder ended; see ${log}`)));
      child.send("serve", server, (error) => (error ? reject(error) : undefined));
      // The child disconnects once it has the socket.
      child.once("disconnect", resolve);
    });
  } finally {
    child.removeAllListeners();
    child.unref();
    server.close();
  }
  return port;
}
