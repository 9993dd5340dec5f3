import type { Command } from "commander";
import { print, withConnection } from "../shared/command-line.ts";
import { objectName } from "../shared/connection.ts";
import { examples } from "../shared/help.ts";
import { addWaitFlags, type WaitFlags, waiterOf } from "../shared/waiting.ts";
import { waitForGuest } from "../start-stop/wait.ts";
import { consent } from "./consent.ts";

export function addConsenting(top: Command): void {
  addWaitFlags(
    top
      .command("consent")
      .description("let a waiting guest fail over once to an older copy, without its last writes")
      .addHelpText("after", examples("consent web1 --wait"))
      .argument("<guest>", "name of the guest", objectName),
    "OnRequest",
    "the guest runs",
  ).action(
    withConnection(async (at, name: string, flags: WaitFlags) => {
      print(`${await consent(at.client, at.namespace, name)}\n`);
      if (flags.wait) await waitForGuest(at, { name, state: "Started" }, waiterOf(flags));
    }),
  );
}
