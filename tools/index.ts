export {
  ensureBinaries,
  kubernetesMinor,
  type Progress,
  preferCondaForge,
  SHORT_LIVED_GO,
  whyNotAvailable,
} from "./binaries.ts";
export { cacheFolder } from "./cache.ts";
export { CNI_PLUGINS, isToolName, TOOL_NAMES, type ToolName } from "./catalogue.ts";
export { withLock } from "./lock.ts";
export { identifyProcess, type ProcessIdentity, processLives } from "./process-identity.ts";
