/** The host's corosync: what it says, and its configuration. */
export {
  AUTHKEY_PATH,
  applyConfig,
  CONF_PATH,
  hasForeignConf,
} from "./config-file.ts";
export { CorosyncObserver } from "./corosync-observer.ts";
export { needOnlyMajority } from "./needed-votes.ts";
export { judgePresentConf, type PresentConf } from "./present-conf.ts";
export type { Quorum } from "./quorum.ts";
export { replaceKey } from "./replace-key.ts";
export { QDEVICE_UNIT, startCorosync, superviseCorosync, whileCorosyncIsStopped, wipeCorosync } from "./service.ts";
export { type CorosyncStatus, type LinkStatus, readVersion } from "./status.ts";
