import type { Guest } from "../types.ts";

/** The lock that an administrator has set, which HA obeys. One that an agent shows for an operation decides nothing. */
export function manualLock(guest: Pick<Guest, "status"> | undefined): string | undefined {
  const { lock, lockHolder } = guest?.status ?? {};
  return lock === lockHolder?.lock ? undefined : lock;
}

/** Names an administrator's lock as the cause of a wait, with the command that removes it. */
export function manualLockMessage(guest: Pick<Guest, "metadata" | "status"> | undefined): string | undefined {
  const lock = manualLock(guest);
  if (guest === undefined || lock === undefined) return undefined;
  const { name, namespace } = guest.metadata;
  const remove = `kubectl patch guest ${name} -n ${namespace} --subresource=status --type=merge -p '{"status":{"lock":null}}'`;
  return `status.lock "${lock}" blocks every start, stop and move; to remove it: ${remove}`;
}
