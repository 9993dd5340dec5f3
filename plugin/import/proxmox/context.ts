/** The state and helpers that all parts of the Proxmox VE import share. */
import type { Notices } from "../manifests.ts";
import type { Settings } from "./settings.ts";

export interface ProxmoxOptions {
  readonly timeZone?: string | undefined;
  readonly wallMs: number;
}

export interface Context extends ProxmoxOptions {
  readonly files: ReadonlyMap<string, string>;
  readonly notices: Notices;
  /** The names of the ClusterNodes, by the nodes' names in Proxmox VE. */
  readonly nodes: ReadonlyMap<string, string>;
}

/** The ClusterNode name for a Proxmox VE node. An unknown node gives undefined and a notice. */
export function nodeOf(name: string, settings: Settings, key: string, { nodes }: Context): string | undefined {
  const node = nodes.get(name);
  if (node === undefined) settings.note(key, `${name.slice(0, 80)} is no node of the cluster, and is left out`);
  return node;
}

/** Formats bytes per second as a `bandwidth` quantity within the schema's bounds. Undefined means no limit. */
export function bandwidthOf(bytes: number | undefined): string | undefined {
  if (!bytes || bytes > 1e12) return undefined;
  if (bytes < 100_000) return "100k";
  const units = { Gi: 2 ** 30, Mi: 2 ** 20, M: 1e6, k: 1e3, Ki: 1024 };
  const [unit, size] = Object.entries(units).find(([, size]) => bytes % size === 0) ?? ["k", 1e3];
  return `${Math.round(bytes / size)}${unit}`;
}
