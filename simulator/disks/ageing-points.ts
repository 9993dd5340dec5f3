import { Leftovers } from "../../agent/disks/leftovers/index.ts";
import { RecoveryPoints } from "../../agent/operations/recovery-points/index.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Disks } from "./disks.ts";

/** Runs the agent's recovery point code on a clock that scenarios can advance, because expiry takes days. */
export function ageingPoints(
  [context, given]: ConstructorParameters<typeof RecoveryPoints>,
  disks: Disks,
): RecoveryPoints {
  return new RecoveryPoints({ ...context, clock: ahead(context.clock, () => disks.pointsAgedMs) }, given);
}

/** Lets the copies that moves left behind age with the recovery points. */
export function ageingLeftovers([context, given]: ConstructorParameters<typeof Leftovers>, disks: Disks): Leftovers {
  return new Leftovers({ ...context, clock: ahead(context.clock, () => disks.pointsAgedMs) }, given);
}

function ahead(clock: Clock, byMs: () => number): Clock {
  return {
    elapsedMs: () => clock.elapsedMs() + byMs(),
    wallMs: () => clock.wallMs() + byMs(),
    sleep: (...wait) => clock.sleep(...wait),
  };
}
