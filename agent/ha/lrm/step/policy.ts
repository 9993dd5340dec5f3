/**
 * Switches for LRM behaviour that the simulator turns off to compare Quorate with a reference HA manager. The agent
 * always uses `QUORATE_LRM_POLICY`, where all are true.
 */
export interface LrmPolicy {
  /** If true, even an idle agent holds its Lease, and releases it only on exit with no HA guest running. */
  readonly leaseIsHeartbeat: boolean;
  /** If true, an idle LRM keeps the watchdog armed while an HA guest may still run on this host. */
  readonly guardsWhatMayRun: boolean;
  /** If true, the watchdog stays armed while the CRM relies on it to end this host's guests (see `crmKnows`). */
  readonly closesWhenCrmKnows: boolean;
  /** If true, guest starts and command results wait up to `watchdogPatience` for the watchdog to be armed. */
  readonly waitsForWatchdog: boolean;
  /** If true, a temporarily refused guest start is neither reported to the CRM nor counted as a failed attempt. */
  readonly refusalIsNoAnswer: boolean;
  /** If true, a CRM command waits, instead of failing, while the cached Guest is not yet bound to this node. */
  readonly waitsForBinding: boolean;
  /** If true, a guest is not started, stopped or moved while it is locked, as by a backup. */
  readonly heedsLocks: boolean;
  /** If true, a host shutdown stops the host's guests and starts no others. */
  readonly guestsEndWithHost: boolean;
}

export const QUORATE_LRM_POLICY: LrmPolicy = {
  leaseIsHeartbeat: true,
  guardsWhatMayRun: true,
  closesWhenCrmKnows: true,
  waitsForWatchdog: true,
  refusalIsNoAnswer: true,
  waitsForBinding: true,
  heedsLocks: true,
  guestsEndWithHost: true,
};
