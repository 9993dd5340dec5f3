import type { CrmStepResult, GuestRecord } from "./step/index.ts";

const IDLE_STATES: ReadonlySet<GuestRecord["state"]> = new Set<GuestRecord["state"]>(["Started", "Stopped"]);

/** Whether the CRM decided nothing, all nodes are online, and no guest is changing state or waiting to retry. */
export function isIdle({ effects, events, state }: CrmStepResult): boolean {
  const { nodes, guests, disarm, storeWentBack } = state;
  return (
    effects.length === 0 &&
    events.length === 0 &&
    disarm === undefined &&
    storeWentBack === undefined &&
    Object.values(nodes).every(({ state }) => state === "Online") &&
    Object.values(guests).every(
      ({ state, moveBackoff, balanceBackoff, startBackoff, queued }) =>
        IDLE_STATES.has(state) && (moveBackoff ?? balanceBackoff ?? startBackoff ?? queued) === undefined,
    )
  );
}
