import type { Command } from "commander";
import { portOf, print, withConnection } from "../shared/command-line.ts";
import type { Connection, ConnectionFlags } from "../shared/connection.ts";
import { examples } from "../shared/help.ts";

export function addUi(top: Command): void {
  const run = async (connection: Connection, { port = 0 }: { port?: number }) => {
    const { serveUi } = await import("./server.ts");
    const { url } = await serveUi(connection, { port, flags: top.opts<ConnectionFlags>() });
    print(`The page of namespace ${connection.namespace} is at this address until you press Ctrl-C:\n\n  ${url}\n\n`);
    print("Whoever has the address acts with your rights, so keep it to yourself.\n");
  };
  top
    .command("ui")
    .description("serve a web page of the cluster on a loopback port, with your own rights")
    .addHelpText("after", examples("ui -n lab --port 8080"))
    .option("--port <number>", "the port on 127.0.0.1 [a free one]", portOf)
    .action(withConnection(run));
}
