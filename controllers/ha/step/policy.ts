/**
 * Switches with which the simulator emulates another HA manager for comparison. Production always uses
 * `QUORATE_POLICY`, in which all are true.
 */
export interface CrmPolicy {
  /** A node counts as lost only when it is proven off or the CRM holds its Lease, not merely after a long absence. */
  readonly lostOnlyWithProof: boolean;
  /** A timeout lets a guest fail over only if its host's watchdog is known to have been armed. */
  readonly guardedGuestsOnly: boolean;
  /** A node whose Lease the CRM holds comes online only after the CRM has released the Lease. */
  readonly takenLeaseKeepsNodeOut: boolean;
  /** A fence is cancelled if the node rejoins corosync and renews its Lease before the CRM has taken that Lease. */
  readonly cancelsFences: boolean;
  /** A node stays in maintenance when its agent stops reporting. */
  readonly lastReportStays: boolean;
  /** Where agents see a guest running takes precedence over where the CRM believes it to be. */
  readonly heedsWhatRuns: boolean;
  /** The CRM reacts when a user or a previous leader has changed `Guest.status.nodeName`, instead of ignoring it. */
  readonly heedsBindings: boolean;
  /** The CRM chooses live migration only for running guests, never for stopped ones. */
  readonly movesLiveOnlyWhatRuns: boolean;
  /** A lost node's guests move only after it is fenced, even if the node is in maintenance. */
  readonly fenceWaitsInMaintenance: boolean;
  /** If anti-affinity rules exclude all of a guest's preferred nodes, a node of lower priority is used. */
  readonly apartBeforePreference: boolean;
  /** Choosing the least loaded node for a start waits briefly until all members' agents are up. */
  readonly startWaitsForAgents: boolean;
  /** Moves back off after a failed move, and rebalancing backs off after a failed start. */
  readonly pausesAfterFailure: boolean;
  /** Rebalancing prefers live migration, waits for new load reports after a move, and has a cooldown per guest. */
  readonly balanceSettles: boolean;
  /** A manual move cancels the guest's return to its original node after maintenance. */
  readonly moveClearsHome: boolean;
  /** A failed return to the original node after maintenance is retried. */
  readonly homeOutlastsFailedMove: boolean;
  /** If true, a node that rejoins corosync while it is being fenced still counts as lost. */
  readonly fenceCoversMembers: boolean;
  /** If A must run with B, and B apart from C, then A avoids C too. Otherwise B might never be able to join A. */
  readonly apartHoldsForSets: boolean;
  /** For anti-affinity, a moving guest occupies its target node as well as its source. */
  readonly partnersOnTheWayBlock: boolean;
  /** During `spec.ha.disarm`, the CRM leaves all HA guests alone, not only those in state `Freeze`. */
  readonly disarmSuspendsAll: boolean;
  /** `spec.ha.disarm` waits for starting guests, and puts only guests on reachable nodes into state `Freeze`. */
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
