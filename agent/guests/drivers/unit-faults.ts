/** The faults that are reported for the systemd units of service guests. */
import type { GuestFault } from "./driver.ts";

export const CRASH_LOOP = "CrashLoop";
export const UNIT_FAILED = "UnitFailed";
export const UNIT_ENABLED = "UnitEnabled";
export const UNIT_IS_ALIAS = "UnitIsAlias";

/** If the Ready condition's message contains this text, the `UnitEnabled` event has already been emitted. */
export const ENABLED = "is enabled in systemd";

export function unitEnabled(unit: string): GuestFault {
  const message = `${unit} ${ENABLED}, so it starts at boot also where the guest does not belong; on every node: systemctl disable ${unit}`;
  return { reason: UNIT_ENABLED, message };
}
