/** Annotations and checks with which recreated or restored objects adopt existing hosts and guests. */
import type { Cluster, ClusterNode, Guest } from "../types.ts";

/**
 * Annotation of a Cluster, Guest or ClusterNode. Set to the object's UID, it confirms the adoption that the Cluster's
 * condition Adopted or the Guest's Ready proposes. A ClusterNode uses it only with `startAsNew`.
 */
export const ADOPT_ANNOTATION = "quorate.dev/adopt";

/** Condition of a Cluster: whether this object has taken control of its hosts. */
export const ADOPTED = "Adopted";

/** The limit of `Guest.status.adoptedFrom`. */
export const MAX_UIDS = 16;

/**
 * Whether controllers and agents may act on this Cluster. One with neither the condition nor a published configuration
 * may have been restored, and its guests may be running on unknown nodes.
 */
export function isAdopted({ status }: Cluster): boolean {
  const condition = status?.conditions?.find(({ type }) => type === ADOPTED);
  return condition === undefined ? status?.config?.version !== undefined : condition.status === "True";
}

/**
 * The user's decision in the adopt annotation: whether to take over existing disks or host configuration. Undefined if
 * the annotation is missing or names another UID.
 */
export function decidedOf({
  metadata: { uid, annotations },
}: Pick<Guest | ClusterNode, "metadata">): "Adopt" | "StartAsNew" | undefined {
  const annotation = annotations?.[ADOPT_ANNOTATION];
  if (uid === undefined || annotation === undefined) return undefined;
  if (annotation === uid || annotation.startsWith(adoptOn(uid, ""))) return "Adopt";
  return annotation === startAsNew(uid) ? "StartAsNew" : undefined;
}

/** The value of the annotation for a Guest that continues with the data on this node. */
export function adoptOn(uid: string, node: string): string {
  return `${uid}@${node}`;
}

/** The node that the user chose in the adopt annotation, if that names this object's UID. */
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

/** The adopt annotation's value that makes a Guest ignore earlier disks, or a host leave an unmanaged cluster. */
export function startAsNew(uid: string): string {
  return `new/${uid}`;
}
