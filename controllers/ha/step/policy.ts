/**
 * Switches for all behaviour in which the field's reference system differs. Quorate always uses `QUORATE_POLICY`, where
 * all are true. The simulator passes another policy, to compare the two.
 */
export interface CrmPolicy {
  /**
   * A node counts as lost only when the fence gate has a proof, or when the CRM holds its Lease. A long absence alone
   * is not enough.
   */
  readonly lostOnlyWithProof: boolean;
  /** A fence by time-outs counts only for guests that an armed watchdog guards. */
  readonly guardedGuestsOnly: boolean;
  /** A node whose Lease the CRM holds comes online only after the CRM has released the Lease. */
  readonly takenLeaseKeepsNodeOut: boolean;
  /** A fence is cancelled when the node is back with its own Lease before it was taken. */
  readonly cancelsFences: boolean;
  /** When an agent is lost, its last word on maintenance stays in force. */
  readonly lastReportStays: boolean;
  /** When agents say that a guest runs on another node than its record says, the agents are believed. */
  readonly heedsWhatRuns: boolean;
  /**
   * A binding that differs from the record is taken seriously: a leader that died, or a person, may have changed it.
   */
  readonly heedsBindings: boolean;
  /** Only a guest that runs is moved live. */
  readonly movesLiveOnlyWhatRuns: boolean;
  /** A guest in `Fence` waits for the fence, also where its node is in maintenance. */
  readonly fenceWaitsInMaintenance: boolean;
  /** When keep-apart rules leave no node of the best priority class, the next class is taken. */
  readonly apartBeforePreference: boolean;
  /** The first placement waits a moment for the agents of all members. */
  readonly startWaitsForAgents: boolean;
  /**
   * After a failed move there is a pause before the next one. The same holds when a guest did not start where the
   * balance had sent it.
   */
  readonly pausesAfterFailure: boolean;
  /**
   * The balance prefers live moves, waits for the loads after a move, and leaves a guest that it has moved alone for a
   * while.
   */
  readonly balanceSettles: boolean;
  /** A move that a person asked for ends the wish to go home after maintenance. */
  readonly moveClearsHome: boolean;
  /** A guest keeps the wish to go home until it has arrived there, so a move that failed is tried again. */
  readonly homeOutlastsFailedMove: boolean;
  /** The guests of a node in `Fence` wait for the fence, also when the node is a member again. */
  readonly fenceCoversMembers: boolean;
  /**
   * A guest also avoids what any guest of its keep-together set must avoid. Otherwise the set can stay split for ever.
   */
  readonly apartHoldsForSets: boolean;
  /** A partner that is on its way to a node blocks it too, not only one that is there. */
  readonly partnersOnTheWayBlock: boolean;
  /** While HA is disarmed, all guests are left alone, not only those that could be frozen. */
  readonly disarmSuspendsAll: boolean;
  /** Disarming freezes only guests whose agent can be reached, and waits for guests that are just starting. */
  readonly disarmHeedsAgents: boolean;
}

export const QUORATE_POLICY: CrmPolicy = {
  lostOnlyWithProof: true,
  guardedGuestsOnly: true,
  takenLeaseKeepsNodeOut: true,
  cancelsFences: true,
  lastReportStays: true,
  heedsWhatRuns: true,
  heedsBindings: true,
  movesLiveOnlyWhatRuns: true,
  fenceWaitsInMaintenance: true,
  apartBeforePreference: true,
  startWaitsForAgents: true,
  pausesAfterFailure: true,
  balanceSettles: true,
  moveClearsHome: true,
  apartHoldsForSets: true,
  homeOutlastsFailedMove: true,
  fenceCoversMembers: true,
  partnersOnTheWayBlock: true,
  disarmSuspendsAll: true,
  disarmHeedsAgents: true,
};
