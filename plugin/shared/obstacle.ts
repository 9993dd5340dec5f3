import { findCondition, type Guest } from "../../crds/index.ts";

/** Why a guest is not ready, for a progress line. Undefined if it is ready, or in a routine step of starting. */
export function obstacleOf(guest: Guest): string | undefined {
  const ready = findCondition(guest, "Ready");
  // The reason HostsAsked is a routine step for a new Guest: the hosts are checked for existing disks of it.
  const isRoutine = ["HostsAsked", guest.status?.state ?? "Pending"].includes(ready?.reason ?? "");
  return ready?.status === "True" || isRoutine ? undefined : ready?.message;
}
