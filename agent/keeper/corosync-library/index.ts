/** Bindings to corosync's C libraries. They return corosync's state as it is, and make no decisions. */
export { type CmapEntries, cmapLibrary } from "./cmap.ts";
export { CorosyncError, LibraryMissing } from "./errors.ts";
export { type ProcessGroup, processGroup } from "./group.ts";
export { loadCmapLibrary } from "./maps.ts";
export { loadQuorumLibrary, type QuorumLibrary, type QuorumState, quorumLibrary } from "./quorum.ts";
export { type LinkTraffic, type PeerLink, trafficLibrary } from "./traffic.ts";
