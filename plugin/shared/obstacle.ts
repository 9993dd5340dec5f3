import { findCondition, type Guest } from "../../crds/index.ts";

/** Why a guest is not ready, for a progress line. Undefined if it is ready, or in a routine step of starting. */
export function obstacleOf(guest: Guest): string | undefined {
  const ready = findCondition(guest, "Ready");
  // HostsAsked is a normal part of placing a new guest, and a reason that repeats the state explains nothing.
  const isRoutine = ["HostsAsked", guest.status?.state ?? "Pending"].includes(ready?.reason ?? "");
  return ready?.status === "True" || isRoutine ? undefined : ready?.message;
}
