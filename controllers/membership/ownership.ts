/** Records in the published configuration which Cluster owns it, and with which key. Pure. */
import { type Cluster, stableUid } from "../../crds/index.ts";
import { formerNodesOf, normalize } from "./corosync-config.ts";
import type { Problem } from "./problem.ts";
import type { Decision, Published } from "./rollout-types.ts";

interface Stored {
  readonly published: Published | undefined;
  readonly keyFingerprint?: string;
  readonly obstacle?: Problem;
}

/**
 * Completes the planned corosync ConfigMap with the Cluster's uid, the authkey's fingerprint and the former nodes. Also
 * plans an update if only the uid or the fingerprint is missing, as in a ConfigMap from an older release.
 */
export function ofCluster(decision: Decision, cluster: Cluster, view: Stored): Decision {
  const { published, obstacle } = view;
  const { uid } = cluster.metadata;
  const origin = stableUid(cluster);
  // Only an adoption or a resumption may claim a configuration that names another owner.
  const isIncomplete =
    published?.cluster === undefined ||
    (published.cluster === uid &&
      (keyOf(published, cluster, view) !== published.key || (published.origin ?? uid) !== origin));
  const publish = decision.publish ?? (isIncomplete ? published : undefined);
  if (publish === undefined || uid === undefined || obstacle !== undefined) return decision;
  const config = normalize({ ...publish.config, formerNodes: formerNodesOf(cluster.status, publish.config) });
  const key = keyOf(publish, cluster, view);
  const { origin: _, ...rest } = publish;
  const identity = { cluster: uid, ...(origin !== uid && { origin }) };
  return { ...decision, publish: { ...rest, config, ...identity, ...(key === undefined ? {} : { key }) } };
}

/** The authkey fingerprint and revision to publish to hosts. Except during a rotation, it is the Secret's key. */
function keyOf({ key }: Published, { spec }: Cluster, { keyFingerprint, published }: Stored): Published["key"] {
  const isSettled = published?.key === key && key?.replaces === undefined;
  if (keyFingerprint === undefined || (key !== undefined && !isSettled) || key?.fingerprint === keyFingerprint)
    return key;
  return { fingerprint: keyFingerprint, revision: (key?.revision ?? 0) + 1, generation: spec.crypto.keyGeneration };
}
