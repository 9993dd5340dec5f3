/** Calls corosync's own libraries. It only returns their answers and draws no conclusions. */
export { type CmapEntries, cmapLibrary } from "./cmap.ts";
export { CorosyncError, LibraryMissing } from "./errors.ts";
export { type ProcessGroup, processGroup } from "./group.ts";
export { loadCmapLibrary } from "./maps.ts";
export { loadQuorumLibrary, type QuorumLibrary, type QuorumState, quorumLibrary } from "./quorum.ts";
export { type LinkTraffic, type PeerLink, trafficLibrary } from "./traffic.ts";
