import type { Guest } from "../types.ts";

/** The Guest's `status.lock` if a user set it, which blocks starts, stops and moves. Undefined if an agent set it. */
export function manualLock(guest: Pick<Guest, "status"> | undefined): string | undefined {
  const { lock, lockHolder } = guest?.status ?? {};
  return lock === lockHolder?.lock ? undefined : lock;
}

/** The message that a user's `status.lock` blocks the guest, with the kubectl command that removes the lock. */
export function manualLockMessage(guest: Pick<Guest, "metadata" | "status"> | undefined): string | undefined {
  const lock = manualLock(guest);
  if (guest === undefined || lock === undefined) return undefined;
  const { name, namespace } = guest.metadata;
  const remove = `kubectl patch guest ${name} -n ${namespace} --subresource=status --type=merge -p '{"status":{"lock":null}}'`;
  return `status.lock "${lock}" blocks every start, stop and move; to remove it: ${remove}`;
}
