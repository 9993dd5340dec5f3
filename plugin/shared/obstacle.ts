import { findCondition, type Guest } from "../../crds/index.ts";

/** Why a guest is not ready, for a progress line. Undefined if it is ready, or in a routine step of starting. */
export function obstacleOf(guest: Guest): string | undefined {
  const ready = findCondition(guest, "Ready");
  // Skip reasons that are no obstacle: one that only repeats the guest's state, and HostsAsked, which means that the
  // hosts are being searched for existing disks of a new guest.
  const isRoutine = ["HostsAsked", guest.status?.state ?? "Pending"].includes(ready?.reason ?? "");
  return ready?.status === "True" || isRoutine ? undefined : ready?.message;
}
