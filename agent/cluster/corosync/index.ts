/**
 * Observes, configures and starts the host's corosync. Only allowlisted settings are written, a configuration that
 * fails to load is rolled back, and another cluster's files are never replaced without consent.
 */
export {
  AUTHKEY_PATH,
  applyConfig,
  CONF_PATH,
  hasForeignConf,
} from "./config-file.ts";
export { CorosyncObserver } from "./corosync-observer.ts";
export { answeringMembers } from "./membership-report.ts";
export { changesLinks } from "./missed-changes.ts";
export { recalculateQuorum } from "./needed-votes.ts";
export { classifyConf, type PresentConf } from "./present-conf.ts";
export type { Quorum } from "./quorum.ts";
export { replaceKey } from "./replace-key.ts";
export { QDEVICE_UNIT, startCorosync, superviseCorosync, whileCorosyncIsStopped, wipeCorosync } from "./service.ts";
export { type CorosyncStatus, type LinkStatus, readVersion } from "./status.ts";
