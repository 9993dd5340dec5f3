/**
 * The note of all vmids that were ever in use. Volumes and copies are named after a vmid, and stay when their guest is
 * deleted. One note is in the Cluster, and one in the ConfigMap that outlives it. Pure.
 */
import { CLUSTERS, type Cluster, RESERVED_VMIDS_ANNOTATION, USED_VMIDS_ANNOTATION } from "../../crds/index.ts";
import {
  CONFIG_MAPS,
  type ConfigMap,
  type KubeObject,
  patch,
  type ResourceType,
  type Write,
} from "../../lib/kube/index.ts";

export interface Notes {
  readonly cluster: Cluster;
  /** The ConfigMap that outlives the Cluster. */
  readonly config: ConfigMap | undefined;
}

export function usedBefore({ cluster, config }: Notes): string {
  return [noteIn(cluster), config === undefined ? "" : noteIn(config)].filter((note) => note !== "").join(",");
}

/** Annotations have a limited size. A guest beyond this many may get a higher vmid than the lowest. */
const MOST_RESERVED = 200;

/** By the uid of a Guest. An entry that cannot be read is left out: its vmid is then never used. */
export function reservedBefore({ cluster }: Notes): Map<string | undefined, number> {
  const entries = reservedIn(cluster).matchAll(/(?:^|,)([^=,]+)=([0-9]{1,10})(?=,|$)/g);
  return new Map([...entries].map(([, uid, vmid]) => [uid, Number(vmid)]));
}

/**
 * The writes of the notes that say something else. Each one names the revision that it was decided on. Any later write
 * may be refused, so the first one also says whom the new vmids are for. Otherwise the next try would find them used,
 * and skip them.
 */
export function noteUsed(
  used: string,
  reserved: ReadonlyMap<string | undefined, number>,
  { cluster, config }: Notes,
  manager: string,
): Write[] {
  const note = <T extends KubeObject>(type: ResourceType<T>, { metadata }: T, more: object = {}) => {
    const { resourceVersion } = metadata;
    const annotations = { [USED_VMIDS_ANNOTATION]: used, ...more };
    return patch(type, metadata, { metadata: { resourceVersion, annotations } }, manager);
  };
  const entries = [...reserved].slice(0, MOST_RESERVED).map(([uid, vmid]) => `${uid}=${vmid}`);
  const owners = entries.sort().join();
  const isNoted = noteIn(cluster) === used && reservedIn(cluster) === owners;
  // A Cluster changes often, so its write is the one that may be refused. It comes first: a number that was noted
  // anywhere is not given again.
  return [
    ...(isNoted ? [] : [note(CLUSTERS, cluster, { [RESERVED_VMIDS_ANNOTATION]: owners })]),
    ...(config === undefined || noteIn(config) === used ? [] : [note(CONFIG_MAPS, config)]),
  ];
}

function reservedIn({ metadata }: Cluster): string {
  return metadata.annotations?.[RESERVED_VMIDS_ANNOTATION] ?? "";
}

function noteIn({ metadata }: KubeObject): string {
  return metadata.annotations?.[USED_VMIDS_ANNOTATION] ?? "";
}
