import type { Guest } from "../types.ts";

/** The guest's manually set lock, which HA obeys. Locks that agents report for their operations are informational. */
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
