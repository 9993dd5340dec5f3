/** CRM and LRM settings that disable the features which the HA conformance scenarios do not expect. */
import type { LrmPolicy } from "../agent/ha/lrm/step/index.ts";
import type { CrmPolicy } from "../controllers/ha/step/index.ts";

export const REFERENCE_POLICY: CrmPolicy = {
  lostOnlyWithProof: false,
  guardedGuestsOnly: false,
  takenLeaseKeepsNodeOut: false,
  cancelsFences: false,
  lastReportStays: false,
  heedsWhatRuns: false,
  heedsBindings: false,
  movesLiveOnlyWhatRuns: false,
  fenceWaitsInMaintenance: false,
  apartBeforePreference: false,
  startWaitsForAgents: false,
  pausesAfterFailure: false,
  avoidsFailedNodes: false,
  balanceSettles: false,
  moveClearsHome: false,
  apartHoldsForSets: false,
  homeOutlastsFailedMove: false,
  fenceCoversMembers: false,
  partnersOnTheWayBlock: false,
  disarmSuspendsAll: false,
  disarmHeedsAgents: false,
};

export const REFERENCE_LRM_POLICY: LrmPolicy = {
  leaseIsHeartbeat: false,
  guardsWhatMayRun: false,
  closesWhenCrmKnows: false,
  waitsForWatchdog: false,
  refusalIsNoAnswer: false,
  waitsForBinding: false,
  stopsNeedNoWorker: false,
  heedsLocks: false,
  guestsEndWithHost: false,
};
