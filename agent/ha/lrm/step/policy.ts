/**
 * Switches for all behaviour in which the field's reference system differs. Quorate always uses `QUORATE_LRM_POLICY`,
 * where all are true. The simulator passes another policy, to compare the two.
 */
export interface LrmPolicy {
  /**
   * The Lease is also the heartbeat: an idle agent holds it too. An agent gives it back only when it stops and no guest
   * runs here.
   */
  readonly leaseIsHeartbeat: boolean;
  /** The watchdog stays armed as long as guests may run here. */
  readonly guardsWhatMayRun: boolean;
  /** The watchdog is closed only when the CRM no longer counts any guest here as guarded. */
  readonly closesWhenCrmKnows: boolean;
  /** A start or an answer that needs the watchdog waits a while for it to be armed. */
  readonly waitsForWatchdog: boolean;
  /** A start that is refused at present counts neither as an answer nor as a try. */
  readonly refusalIsNoAnswer: boolean;
  /** The binding may reach the agent after the command: a start waits for it. */
  readonly waitsForBinding: boolean;
  /** Nothing is begun on a guest that is locked. */
  readonly heedsLocks: boolean;
  /** When the host itself goes down, its guests end with it, and nothing is begun. */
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
