/**
 * Switches with which the simulator emulates another HA manager for comparison. Production always uses
 * `QUORATE_POLICY`, in which all are true.
 */
export interface CrmPolicy {
  /** If true, a node counts as lost only when it is proven off or the CRM holds its Lease, not after mere absence. */
  readonly lostOnlyWithProof: boolean;
  /** If true, the fencing delay alone permits a guest's failover only if its host's watchdog was known to be armed. */
  readonly guardedGuestsOnly: boolean;
  /** If true, a fenced node comes online only after the CRM has released its Lease. */
  readonly takenLeaseKeepsNodeOut: boolean;
  /** If true, fencing is cancelled when the node rejoins corosync and renews its Lease before the CRM takes it. */
  readonly cancelsFences: boolean;
  /** If true, a node stays in the state Maintenance when its agent goes down. */
  readonly lastReportStays: boolean;
  /** If true, the node on which agents see a guest running takes precedence over the node in the CRM's state. */
  readonly heedsWhatRuns: boolean;
  /** If true, the CRM reacts when a user or a previous leader has changed `Guest.status.nodeName`. */
  readonly heedsBindings: boolean;
  /** If true, the CRM chooses live migration only for running guests. */
  readonly movesLiveOnlyWhatRuns: boolean;
  /** If true, a lost node's guests move only after it is fenced, even if the node is in maintenance. */
  readonly fenceWaitsInMaintenance: boolean;
  /** If true, a guest uses a node of lower priority when anti-affinity excludes all of its preferred nodes. */
  readonly apartBeforePreference: boolean;
  /** If true, `rebalanceOnStart` waits up to `startGrace` for the agents of all corosync members. */
  readonly startWaitsForAgents: boolean;
  /** If true, a failed move delays the guest's next move, and a failed start delays rebalancing the guest. */
  readonly pausesAfterFailure: boolean;
  /** If true, a guest avoids the nodes on which it has failed, even if the others have a lower priority. */
  readonly avoidsFailedNodes: boolean;
  /** If true, rebalancing is gentle: it prefers live migration, and lets the load and the guest settle after a move. */
  readonly balanceSettles: boolean;
  /** If true, a manual move cancels the guest's return to its original node after maintenance. */
  readonly moveClearsHome: boolean;
  /** If true, a guest's move back to its original node after maintenance is retried when it fails. */
  readonly homeOutlastsFailedMove: boolean;
  /** If true, a node that rejoins corosync while it is being fenced still counts as lost. */
  readonly fenceCoversMembers: boolean;
  /** If true, guests that must run together share their anti-affinities, so that the chosen node suits them all. */
  readonly apartHoldsForSets: boolean;
  /** If true, anti-affinity counts a moving guest on its target node as well as on its source. */
  readonly partnersOnTheWayBlock: boolean;
  /** If true, `spec.ha.disarm` makes the CRM leave all HA guests alone, not only those in state `Freeze`. */
  readonly disarmSuspendsAll: boolean;
  /** If true, suspending HA (`spec.ha.disarm`) waits for starting guests, and skips guests on unreachable nodes. */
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
  avoidsFailedNodes: true,
  balanceSettles: true,
  moveClearsHome: true,
  apartHoldsForSets: true,
  homeOutlastsFailedMove: true,
  fenceCoversMembers: true,
  partnersOnTheWayBlock: true,
  disarmSuspendsAll: true,
  disarmHeedsAgents: true,
};
