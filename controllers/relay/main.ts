import { parseArgs } from "node:util";
import { processLog } from "../../lib/log.ts";
import { startRelay } from "./server.ts";

const USAGE = `usage: quorate relay [--port PORT]

Joins the connections of a user and an agent, for consoles and uploads. Both reach it through the API server. It needs no rights and no keys.
It listens on PORT [8090] of all addresses.
`;

/** Runs until SIGTERM or SIGINT. */
export async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: { port: { type: "string", default: "8090" }, help: { type: "boolean", short: "h", default: false } },
  });
  if (values.help) {
    process.stdout.write(USAGE);
    return;
  }
  const relay = await startRelay(Number(values.port));
  processLog("relay").info({ port: relay.port }, "listening");
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => void relay.close());
}
