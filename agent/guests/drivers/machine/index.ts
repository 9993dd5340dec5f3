/**
 * What all virtual machines share, whether Quorate or libvirt starts their QEMU: lifecycle, QMP, quiescing and
 * migration. A marker file precedes each pause or freeze for a snapshot, so that a restarted agent can undo it.
 */
export { usable } from "./addresses.ts";
export { pollUntil } from "./answer-within.ts";
export { diskNode, fileNode, viewOf } from "./block-nodes.ts";
export { type CdChange, changedCds, findCds, withCd } from "./cds.ts";
export { HostConfinement } from "./confinement.ts";
export { checkDefinition, paddedMemory, pendingChanges } from "./definition.ts";
export type { Uefi } from "./firmware.ts";
export type { AgentConnection } from "./freezes.ts";
export { AGENT_SOCKET, GuestAgent } from "./guest-agent.ts";
export { asUser, type GuestUser, GuestUsers, userOf } from "./guest-user.ts";
export { HostLimits, limitNotApplied } from "./host-limits.ts";
export { mayUseIoThreads } from "./io-threads.ts";
export { type Changes, MachineLifecycle, type MachineOptions } from "./lifecycle.ts";
export { trackingObstacles } from "./migration/connection-tracking.ts";
export { LiveMachines, type LocalVolumes } from "./migration/live-machines.ts";
export {
  allAre,
  drainMirrors,
  dropMirrors,
  finishMirrors,
  holdMirrors,
  linkOf,
  mirrorToLink,
  progressOf,
  retainFiles,
} from "./migration/mirrors.ts";
export { MigrationMonitor } from "./migration/monitor.ts";
export { type DiskNode, presentNodes, processFacts, type RunningMachine, sizesOf } from "./migration/running.ts";
export type { MigrationSource, Relay } from "./migration/source.ts";
export type { MigrationTarget } from "./migration/target.ts";
export { mitigationsIn } from "./mitigations.ts";
export { MonitorAccess, type QmpConnection } from "./monitors.ts";
export { type Commands, QmpClient, type QmpEvent } from "./qmp.ts";
export type { Inspection } from "./reconcile.ts";
export { logTail, makeRuntimeFolder } from "./runtime-folder.ts";
export { requireOwnSerial, serialOf, withSerials } from "./serials.ts";
export * from "./shape.ts";
export { removeIdleShapers } from "./shaping.ts";
export { MachineSupport } from "./support.ts";
export { hasSyncSession, holdFromStart, requireFreeOfSync, syncPauseFile } from "./sync/marks.ts";
export { SyncMachines } from "./sync/sync-machines.ts";
export {
  isJoined,
  isSameNetwork,
  listBridges,
  plug,
  release,
  replug,
  requireBridge,
  type Tap,
  tapsOf,
  unplug,
} from "./taps.ts";
export { TPM_SOCKET, Tpms } from "./tpm.ts";
export { limitVolumes, type Qmp } from "./write-limits.ts";
