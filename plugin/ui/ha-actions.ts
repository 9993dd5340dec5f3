/** The page's changes of an HAResource, for which the command line uses plain kubectl. */
import { GUESTS, HA_POLICIES, HA_RESOURCES, policiesOf } from "../../crds/index.ts";
import type { Connection } from "../shared/connection.ts";
import { usageError } from "../shared/failures.ts";
import { clearError } from "../start-stop/command.ts";

export async function leaveError(at: Connection, name: string): Promise<string> {
  // Somebody else may have cleared the error and started the guest while the dialog was open.
  if (!(await clearError(at, name))) return `${name} is not in state Error`;
  return `${name}: HA is clearing the error; start it when it is stopped`;
}

export async function leaveHa({ client, namespace }: Connection, name: string): Promise<string> {
  const key = { namespace, name };
  const [guest, policies] = await Promise.all([client.get(GUESTS, key), client.list(HA_POLICIES, { namespace })]);
  const policy = guest && policiesOf(guest, policies.items)[0];
  if (policy !== undefined)
    throw usageError(
      `HAPolicy "${policy.metadata.name}" selects ${name}, and would put it under HA again; change the guest's labels, or the policy's guestSelector`,
    );
  await client.delete(HA_RESOURCES, key);
  return `${name} is leaving HA`;
}
