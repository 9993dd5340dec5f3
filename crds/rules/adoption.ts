/** The rules for adoption, by which a recreated Cluster reclaims its running hosts, or a recreated Guest its disks. */
import type { Cluster, ClusterNode, Guest } from "../types.ts";

/**
 * A user sets this annotation to the object's UID to let a recreated Cluster control the running hosts, or a recreated
 * Guest use the existing disks. A ClusterNode accepts only the value `new/<uid>` (see `startAsNew`).
 */
export const ADOPT_ANNOTATION = "quorate.dev/adopt";

/** Condition of a Cluster: whether this object has taken control of its hosts. */
export const ADOPTED = "Adopted";

/** The maximum length of `Guest.status.adoptedFrom`, the UIDs of earlier Guests whose disks it took over. */
export const MAX_UIDS = 16;

/**
 * Whether this Cluster object controls its hosts, so that controllers and agents may act on it. A Cluster without a
 * status does not: it may have been recreated from a manifest while its guests still run on unknown nodes.
 */
export function isAdopted({ status }: Cluster): boolean {
  const condition = status?.conditions?.find(({ type }) => type === ADOPTED);
  return condition === undefined ? status?.config?.version !== undefined : condition.status === "True";
}

/**
 * The user's decision in `ADOPT_ANNOTATION`: whether a Guest's existing disks, or a host's existing corosync cluster,
 * stay in use. Undefined if the annotation is missing or names another UID.
 */
export function decidedOf({
  metadata: { uid, annotations },
}: Pick<Guest | ClusterNode, "metadata">): "Adopt" | "StartAsNew" | undefined {
  const annotation = annotations?.[ADOPT_ANNOTATION];
  if (uid === undefined || annotation === undefined) return undefined;
  if (annotation === uid || annotation.startsWith(adoptOn(uid, ""))) return "Adopt";
  return annotation === startAsNew(uid) ? "StartAsNew" : undefined;
}

/** The `ADOPT_ANNOTATION` value that makes a recreated Guest use the disks that its predecessor left on `node`. */
export function adoptOn(uid: string, node: string): string {
  return `${uid}@${node}`;
}

/** The node whose existing disks the user chose for a recreated Guest, from the annotation value `<uid>@<node>`. */
export function chosenNodeOf({ metadata: { uid, annotations } }: Pick<Guest, "metadata">): string | undefined {
  const [named, node] = annotations?.[ADOPT_ANNOTATION]?.split("@") ?? [];
  return named === uid ? node : undefined;
}

/** Annotation of an exported Guest: its old UID, by which the recreated Guest recognizes its replicated copies. */
export const EXPORTED_UID_ANNOTATION = "quorate.dev/exported-uid";

export function exportedUidOf({ metadata }: Pick<Guest, "metadata">): string | undefined {
  return metadata.annotations?.[EXPORTED_UID_ANNOTATION];
}

/**
 * The `ADOPT_ANNOTATION` value that declines adoption. A Guest then ignores an earlier Guest's disks. On a ClusterNode,
 * it makes the host leave a corosync cluster that Quorate does not manage.
 */
export function startAsNew(uid: string): string {
  return `new/${uid}`;
}
