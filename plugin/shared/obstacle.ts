import { findCondition, type Guest } from "../../crds/index.ts";

/** What keeps a guest from being ready, for a progress line. Undefined: nothing, or only a step of every start. */
export function obstacleOf(guest: Guest): string | undefined {
  const ready = findCondition(guest, "Ready");
  // Asking the hosts about a new guest is a part of choosing its node. A reason that repeats the state names no cause.
  const isRoutine = ["HostsAsked", guest.status?.state ?? "Pending"].includes(ready?.reason ?? "");
  return ready?.status === "True" || isRoutine ? undefined : ready?.message;
}
