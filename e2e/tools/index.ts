/** Fetches or builds the external programs for tests, the lab and releases. They go into a cache, never the system. */
export {
  ensureBinaries,
  kubernetesMinor,
  type Progress,
  resticBinary,
  SHORT_LIVED_GO,
  serverBinary,
  whyNotAvailable,
} from "./binaries.ts";
export { cacheFolder } from "./cache.ts";
export { CNI_PLUGINS, isToolName, RESTIC_VERSION, TOOL_NAMES, type ToolName } from "./catalogue.ts";
export { withLock } from "./lock.ts";
export { identifyProcess, type ProcessIdentity, processLives } from "./process-identity.ts";
