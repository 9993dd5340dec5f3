/** How objects that were applied again, or restored from a backup, are given what hosts have of them. */
import type { Cluster, ClusterNode, Guest } from "../types.ts";

/**
 * Annotation of a Cluster, Guest or ClusterNode. With the object's own uid, a person consents to what its condition
 * proposes: `Adopted` of a Cluster, `Ready` of a Guest. A ClusterNode has it only to begin anew.
 */
export const ADOPT_ANNOTATION = "quorate.dev/adopt";

/** The condition that says whether a Cluster object has its hosts. */
export const ADOPTED = "Adopted";

/** The limit of `Guest.status.adoptedFrom`. */
export const MAX_UIDS = 16;

/**
 * Whether anything may be begun for this Cluster object. One of which nothing is said yet, and which had no
 * configuration before, may turn out to be one that was restored: its guests may run where no object says.
 */
export function isAdopted({ status }: Cluster): boolean {
  const said = status?.conditions?.find(({ type }) => type === ADOPTED);
  return said === undefined ? status?.config?.version !== undefined : said.status === "True";
}

/**
 * What a person decided about an earlier guest of this name, of which hosts have disks, or about the cluster that a
 * host was configured for by others.
 * Undefined: nothing, or it was for another object.
 */
export function decidedOf({
  metadata: { uid, annotations },
}: Pick<Guest | ClusterNode, "metadata">): "Adopt" | "StartAsNew" | undefined {
  const said = annotations?.[ADOPT_ANNOTATION];
  if (uid === undefined || said === undefined) return undefined;
  if (said === uid || said.startsWith(adoptOn(uid, ""))) return "Adopt";
  return said === startAsNew(uid) ? "StartAsNew" : undefined;
}

/** The value of the annotation for a Guest that continues with the data on this node. */
export function adoptOn(uid: string, node: string): string {
  return `${uid}@${node}`;
}

/** The node of `adoptOn`, if the annotation is for this object. */
export function chosenNodeOf({ metadata: { uid, annotations } }: Pick<Guest, "metadata">): string | undefined {
  const [named, node] = annotations?.[ADOPT_ANNOTATION]?.split("@") ?? [];
  return named === uid ? node : undefined;
}

/**
 * Annotation of an exported Guest: its uid at that time. It identifies the disks on hosts where the guest never ran.
 */
export const EXPORTED_UID_ANNOTATION = "quorate.dev/exported-uid";

export function exportedUidOf({ metadata }: Pick<Guest, "metadata">): string | undefined {
  return metadata.annotations?.[EXPORTED_UID_ANNOTATION];
}

/**
 * The value of the annotation for a Guest that shall not have the disks of an earlier one, or a host that leaves the
 * cluster of others.
 */
export function startAsNew(uid: string): string {
  return `new/${uid}`;
}
