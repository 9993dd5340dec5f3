/**
 * Switches with which the simulator emulates another HA manager for comparison. Production always uses
 * `QUORATE_POLICY`, in which all are true.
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
  /** A node stays in maintenance when its agent stops reporting. */
  readonly lastReportStays: boolean;
  /** Agents' reports of where a guest runs take precedence over the CRM's record. */
  readonly heedsWhatRuns: boolean;
  /** A binding that differs from the record is not ignored: a previous leader or a user may have changed it. */
  readonly heedsBindings: boolean;
  /** Only a guest that runs is moved live. */
  readonly movesLiveOnlyWhatRuns: boolean;
  /** A guest in `Fence` waits for the fence, also where its node is in maintenance. */
  readonly fenceWaitsInMaintenance: boolean;
  /** When keep-apart rules leave no node of the best priority class, the next class is taken. */
  readonly apartBeforePreference: boolean;
  /** The first placement waits a moment for the agents of all members. */
  readonly startWaitsForAgents: boolean;
  /** Moves back off after a failed move, and rebalancing backs off after a failed start. */
  readonly pausesAfterFailure: boolean;
  /** Rebalancing prefers live migration, waits for new load reports after a move, and has a cooldown per guest. */
  readonly balanceSettles: boolean;
  /** A manual move cancels the guest's return to its original node after maintenance. */
  readonly moveClearsHome: boolean;
  /** A failed return to the original node after maintenance is retried. */
  readonly homeOutlastsFailedMove: boolean;
  /** The guests of a node in `Fence` wait for the fence, also when the node is a member again. */
  readonly fenceCoversMembers: boolean;
  /**
   * A guest also avoids what any guest of its keep-together set must avoid. Otherwise the set can stay split for ever.
   */
  readonly apartHoldsForSets: boolean;
  /** A keep-apart partner also blocks the node that it is moving to. */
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
