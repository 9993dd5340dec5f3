/**
 * The keeper owns a host's watchdog. It pets only while it has a recent proof of quorum or a recent Lease renewal, so
 * an armed host is reset before its guests start elsewhere. This file exports its client, paths and components; the
 * program starts in main.ts.
 */
export { CorosyncView } from "./ask-corosync.ts";
export { KeeperClient, type KeeperTransport } from "./client.ts";
export { type KeeperConfig, POLL_MS, parseConfig, questionLimitMs } from "./config.ts";
export type { CmapEntries, LinkTraffic, QuorumState } from "./corosync-library/index.ts";
export type { OpenWatchdog, WatchdogDevice, WatchdogFacts } from "./device.ts";
export { Keeper } from "./keeper.ts";
export { releaseStartedPages } from "./libc.ts";
export { type KeeperStatus, type QuorumReply, Refused, type Reply, type Request } from "./protocol.ts";
export { resetWhenOverdue } from "./self-reset/index.ts";
export { type Proof, type StoredState, stateFile } from "./state-file.ts";
export { CONFIG_PATH, keeperUnit, SOCKET_PATH, STATE_PATH, UNIT_NAME } from "./unit.ts";
export { Vacancy } from "./vacancy/index.ts";
