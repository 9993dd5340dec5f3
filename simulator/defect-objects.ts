/** Objects as a planted defect shows them. */
import {
  BEAT_ANNOTATION,
  GUESTS_ANNOTATION,
  MEMBERSHIP_ANNOTATION,
  type NodeMembership,
  parseNodeMembership,
} from "../crds/index.ts";
import type { KubeObject, Lease, ResourceType } from "../lib/kube/index.ts";

export type Change<T extends KubeObject> = { readonly [K in keyof T]?: unknown };

/** Of the annotations of a node's Lease. */
export const of = { beat: BEAT_ANNOTATION, guests: GUESTS_ANNOTATION, membership: MEMBERSHIP_ANNOTATION } as const;

/** @returns how objects of this kind look; all others look as they are */
export function changed<T extends KubeObject>(type: ResourceType<T>, change: (object: T) => Change<T>) {
  return (seen: ResourceType, object: KubeObject): KubeObject =>
    seen.plural === type.plural ? { ...object, ...change(object as T) } : object;
}

/** A Lease with another report of the membership; one that has none stays as it is. */
export function withReport(lease: Lease, change: (report: NodeMembership) => NodeMembership): Change<Lease> {
  const report = parseNodeMembership(lease.metadata.annotations?.[MEMBERSHIP_ANNOTATION]);
  if (report === undefined) return {};
  const annotations = { ...lease.metadata.annotations, [MEMBERSHIP_ANNOTATION]: JSON.stringify(change(report)) };
  return { metadata: { ...lease.metadata, annotations } };
}
