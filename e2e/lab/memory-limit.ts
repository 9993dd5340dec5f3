import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabCgroups } from "./cgroups.ts";
import type { LabHost } from "./host.ts";
import type { Lab } from "./lab.ts";

const V1 = { limit: "memory.limit_in_bytes", none: "-1", used: "total_rss" };
const V2 = { limit: "memory.max", none: "max", used: "anon" };

/**
 * Limits a host's memory, including page cache, to its current use plus `freeBytes`.
 * @returns a function that removes the limit
 */
export function limitMemory(lab: Lab, host: LabHost, freeBytes: number): () => void {
  const cgroups = new LabCgroups(lab.name);
  const legacy = cgroups.v1("memory", host.name);
  const [folder, { limit, none, used }] = legacy === undefined ? [cgroups.unified(host.name), V2] : [legacy, V1];
  const usedBytes = new RegExp(`^${used} (\\d+)$`, "m").exec(readFileSync(join(folder, "memory.stat"), "utf8"))?.[1];
  writeFileSync(join(folder, limit), String(Number(usedBytes) + freeBytes));
  return () => writeFileSync(join(folder, limit), none);
}
