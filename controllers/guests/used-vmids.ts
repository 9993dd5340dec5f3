/**
 * Records all vmids ever used, so that none is reused: volumes are named after the vmid, and outlive their guest. The
 * list is an annotation on the Cluster, and on the corosync ConfigMap in case the Cluster is deleted. Pure.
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
  /** The corosync ConfigMap, which keeps a second list of the used vmids in case the Cluster is deleted. */
  readonly config: ConfigMap | undefined;
}

export function usedBefore({ cluster, config }: Notes): string {
  return [noteIn(cluster), config === undefined ? "" : noteIn(config)].filter((note) => note !== "").join(",");
}

/** The most vmid reservations stored on the Cluster. A vmid is reserved until it is written to its Guest's status. */
const MOST_RESERVED = 200;

/** Guest UID -> the vmid that the Cluster's annotation reserves for it. Malformed entries are ignored. */
export function reservedBefore({ cluster }: Notes): Map<string | undefined, number> {
  const entries = reservedIn(cluster).matchAll(/(?:^|,)([^=,]+)=([0-9]{1,10})(?=,|$)/g);
  return new Map([...entries].map(([, uid, vmid]) => [uid, Number(vmid)]));
}

/**
 * Stores the used vmids on the Cluster and the corosync ConfigMap, with resourceVersion preconditions. The Cluster also
 * records the Guest of each new vmid, so that a retry after a failed Guest write can assign the same vmid.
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
  // Write the Cluster, which reserves the new vmids for their Guests, before the ConfigMap, which only marks them as
  // used. In the other order, a write conflict on the Cluster would waste these vmids.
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
