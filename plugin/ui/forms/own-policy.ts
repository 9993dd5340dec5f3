/** Manages the policies that web UI forms create for one guest. Each has the guest's name, and selects it by label. */
import { isDeepStrictEqual } from "node:util";
import {
  GUESTS,
  type Guest,
  HA_POLICIES,
  type HAPolicy,
  type LabelSelector,
  policiesOf,
  REPLICATION_POLICIES,
  type ReplicationPolicy,
} from "../../../crds/index.ts";
import type { KubeObject, ResourceType } from "../../../lib/kube/index.ts";
import { GUEST_LABEL, newObject } from "../../create/index.ts";
import { usageError } from "../../shared/failures.ts";
import { type Change, edited } from "./changes.ts";
import { type Context, list } from "./form.ts";

export type Policy = KubeObject & { readonly spec: { readonly guestSelector: LabelSelector } };

export function isOwn({ metadata, spec }: Policy, { metadata: { name } }: Guest): boolean {
  return metadata.name === name && isDeepStrictEqual(spec.guestSelector, { matchLabels: { [GUEST_LABEL]: name } });
}

/** The policy dedicated to this guest, if any. @throws QuorateError Usage if another policy has the guest's name */
export function ownPolicy<P extends Policy>(policies: readonly P[], guest: Guest): P | undefined {
  const found = policies.find(({ metadata }) => metadata.name === guest.metadata.name);
  if (found === undefined || isOwn(found, guest)) return found;
  throw usageError(`${found.kind} "${found.metadata.name}" exists and has a selector of its own; edit it with kubectl`);
}

/** The changes that create or edit a policy for one guest, and give the Guest the label that the policy selects. */
export async function ownChanges<P extends Policy>(
  context: Context,
  guest: Guest,
  type: ResourceType<P>,
  policy: P | undefined,
  spec: object,
): Promise<Change[]> {
  const { namespace, subject: name } = context;
  const labels = { [GUEST_LABEL]: name };
  const change = policy
    ? edited(type, policy, spec)
    : newObject(type, { name, namespace, labels }, { spec: { guestSelector: { matchLabels: labels }, ...spec } });
  if (guest.metadata.labels?.[GUEST_LABEL] === name) return [change];
  const labelled = edited(GUESTS, guest, {}, labels);
  // Refuse to label the Guest if that would remove it from its current HAPolicy or ReplicationPolicy. Leaving a
  // ReplicationPolicy can destroy the guest's copies.
  const kinds = [await list(context, REPLICATION_POLICIES), await list(context, HA_POLICIES)];
  const isAffected = (policies: readonly (HAPolicy | ReplicationPolicy)[]) => {
    const [present] = policiesOf(guest, policies);
    return present !== undefined && present !== policiesOf(labelled.object, policies)[0];
  };
  if (guest.metadata.labels?.[GUEST_LABEL] !== undefined || kinds.some(isAffected))
    throw usageError(
      `${name} needs the label ${GUEST_LABEL}=${name}, which may remove it from another policy; set the label with kubectl`,
    );
  return [change, labelled];
}
