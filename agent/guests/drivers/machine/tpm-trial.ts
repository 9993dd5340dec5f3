import { randomUUID } from "node:crypto";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";

/**
 * Whether swtpm can make a state file and a socket among the guests' folders. Ubuntu's AppArmor profile forbids that,
 * until it is extended.
 */
export async function canRunTpm(host: Host): Promise<boolean> {
  // The folder is unique, because the agent and its `check` command may test swtpm at the same time.
  const folder = `${PATHS.guests}/tpm-trial-${randomUUID()}`;
  await host.folders.make(PATHS.guests, 0o755);
  await host.folders.make(folder, 0o700);
  const places = ["--tpmstate", `backend-uri=file://${folder}/state`, "--ctrl", `type=unixio,path=${folder}/socket`];
  try {
    await host.run("swtpm", ["socket", "--tpm2", ...places, "--print-states"], { timeoutMs: 30_000 });
    return true;
  } catch (error) {
    // A timeout does not prove that swtpm is unusable.
    if (error instanceof QuorateError && ["CommandNotFound", "CommandFailed"].includes(error.reason)) return false;
    throw error;
  } finally {
    await host.folders.remove(folder);
  }
}
