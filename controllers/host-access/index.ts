/** Gives each host an identity of its own, which can read the Secrets of its cluster and no others. */
import { type ControllerParts, type RunningController, runController } from "../runtime/index.ts";
import { accountsController } from "./accounts.ts";
import { clusterSecretsController, keyAccessController, signInController } from "./grants.ts";

export { hostKeysController } from "./host-keys.ts";

export function runHostAccess(
  parts: ControllerParts & { readonly releaseNamespace: string },
): Promise<RunningController>[] {
  const grants = [clusterSecretsController, keyAccessController, signInController];
  return [runController(accountsController(parts), parts), ...grants.map((of) => runController(of(parts), parts))];
}
