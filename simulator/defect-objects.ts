/** Helpers that falsify the API objects that a component reads or writes, to inject a deliberate bug. */
import {
  BEAT_ANNOTATION,
  GUESTS_ANNOTATION,
  MEMBERSHIP_ANNOTATION,
  type NodeMembership,
  parseNodeMembership,
} from "../crds/index.ts";
import type { KubeObject, Lease, ResourceType } from "../lib/kube/index.ts";

export type Change<T extends KubeObject> = { readonly [K in keyof T]?: unknown };

/** Short names for the annotation keys of a node's Lease. */
export const of = { beat: BEAT_ANNOTATION, guests: GUESTS_ANNOTATION, membership: MEMBERSHIP_ANNOTATION } as const;

/** Builds a hook that falsifies API objects of the kind `type` with `change`, and leaves other kinds unchanged. */
export function changed<T extends KubeObject>(type: ResourceType<T>, change: (object: T) => Change<T>) {
  return (seen: ResourceType, object: KubeObject): KubeObject =>
    seen.plural === type.plural ? { ...object, ...change(object as T) } : object;
}

/** Falsifies the corosync membership that a node's Lease reports, if it reports one. */
export function withReport(lease: Lease, change: (report: NodeMembership) => NodeMembership): Change<Lease> {
  const report = parseNodeMembership(lease.metadata.annotations?.[MEMBERSHIP_ANNOTATION]);
  if (report === undefined) return {};
  const annotations = { ...lease.metadata.annotations, [MEMBERSHIP_ANNOTATION]: JSON.stringify(change(report)) };
  return { metadata: { ...lease.metadata, annotations } };
}
