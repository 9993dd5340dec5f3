/**
 * Switches for LRM behaviour that the simulator turns off to compare Quorate with a reference HA manager. The agent
 * always uses `QUORATE_LRM_POLICY`, where all are true.
 */
export interface LrmPolicy {
  /** Even an idle agent holds its Lease. It releases it only when it exits and no HA guest runs here. */
  readonly leaseIsHeartbeat: boolean;
  /** The watchdog stays armed as long as guests may run here. */
  readonly guardsWhatMayRun: boolean;
  /** The watchdog stays armed while the CRM would count on a reset to end this node's guests if it were lost. */
  readonly closesWhenCrmKnows: boolean;
  /** A start or a command result waits up to `watchdogPatience` for the watchdog to be armed. */
  readonly waitsForWatchdog: boolean;
  /** A temporarily refused start is neither reported as a result nor counted as an attempt. */
  readonly refusalIsNoAnswer: boolean;
  /** A command waits, instead of failing, while the cached Guest is not yet bound to this node. */
  readonly waitsForBinding: boolean;
  /** No operation starts on a locked guest. */
  readonly heedsLocks: boolean;
  /** A host shutdown stops the host's guests and starts no others. */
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
