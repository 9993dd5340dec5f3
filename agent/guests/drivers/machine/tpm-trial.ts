import { randomUUID } from "node:crypto";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";

/**
 * Whether swtpm can create a state file and a socket below `PATHS.guests`. Ubuntu's default AppArmor profile for swtpm
 * forbids that.
 */
export async function canRunTpm(host: Host): Promise<boolean> {
  // Use a random folder name, because the agent and `quorate check` may test swtpm at the same time.
  const folder = `${PATHS.guests}/tpm-trial-${randomUUID()}`;
  await host.folders.make(PATHS.guests, 0o755);
  await host.folders.make(folder, 0o700);
  const places = ["--tpmstate", `backend-uri=file://${folder}/state`, "--ctrl", `type=unixio,path=${folder}/socket`];
  try {
    await host.run("swtpm", ["socket", "--tpm2", ...places, "--print-states"], { timeoutMs: 30_000 });
    return true;
  } catch (error) {
    // Report swtpm as unusable only if it is missing or fails. Other errors, such as a timeout, are inconclusive.
    if (error instanceof QuorateError && ["CommandNotFound", "CommandFailed"].includes(error.reason)) return false;
    throw error;
  } finally {
    await host.folders.remove(folder);
  }
}
