/**
 * Rotates the corosync key. Pure.
 *
 * Corosync reads the key file at startup and at each reload, and a reload reaches all members at once. A member whose
 * file differs is then cut off. So in step one all hosts replace the file, without a reload. In step two a new
 * configuration version is published, whose first reload switches all members together, without a new ring.
 *
 * A corosync that starts between the steps uses the new key too early, and can join only after step two. So step one
 * has a short deadline: if a host misses it, all hosts restore the old key.
 */
import type { ConfigNode } from "./corosync-config.ts";
import {
  type Desired,
  type Observed,
  type Published,
  type PublishedKey,
  REFUSED_FOR_MS,
  type Step,
} from "./rollout-types.ts";

export interface KeyStep extends Step {
  readonly publish?: Published;
}

/** The time for hosts to replace /etc/corosync/authkey. Agents poll every second, and report every two seconds. */
export const REPLACE_DEADLINE_MS = 10_000;

const STEP = "RotateKey";

/** Starts a key rotation, or returns why it must wait. Undefined: no rotation is requested. */
export function beginRotation(published: Published, desired: Desired, observed: Observed): KeyStep | undefined {
  const { key } = published;
  const desiredKey = desired.key;
  if (key === undefined || desiredKey === undefined || desiredKey.generation === key.generation) return undefined;
  const { refused } = key;
  if (refused?.generation === desiredKey.generation && observed.publishedForMs < REFUSED_FOR_MS) {
    const minutes = Math.ceil((REFUSED_FOR_MS - observed.publishedForMs) / 60_000);
    const reason = `the key was not rotated: ${refused.reason}; it is tried again in ${minutes} min, or with another keyGeneration`;
    return { step: STEP, node: refused.node, reason };
  }
  if (desiredKey.next === undefined) return { step: STEP, reason: "a new key is being made" };
  for (const node of published.config.nodes) {
    const obstacle = obstacleOf(node, published, key, observed);
    if (obstacle !== undefined) return { step: STEP, node: node.name, reason: `the key is rotated later: ${obstacle}` };
  }
  const next: PublishedKey = {
    fingerprint: desiredKey.next,
    revision: key.revision + 1,
    generation: key.generation,
    rotatesTo: desiredKey.generation,
    replaces: key.fingerprint,
  };
  return { step: STEP, reason: "all hosts get a new key", publish: { ...published, key: next } };
}

/**
 * Why this node blocks a rotation of the corosync key. A powered-off host blocks it only in a cluster with a QDevice:
 * the host would boot with the old key, unable to reach the others, and could still get the QDevice's vote.
 */
function obstacleOf(
  { name, nodeId }: ConfigNode,
  { config }: Published,
  key: PublishedKey,
  { nodes, membership }: Observed,
): string | undefined {
  const isMember = membership?.has(nodeId) ?? false;
  const { alive = false, keyFingerprint } = nodes.get(name) ?? {};
  if (!isMember && !alive)
    return config.qdevice === undefined
      ? undefined
      : `${name} is unreachable, and with a QDevice all nodes must be members`;
  if (!isMember) return `corosync of ${name} is not a member; check its log, or power the host off`;
  if (!alive)
    return `the agent of ${name} is silent, but its corosync is a member; restart the agent, or power the host off`;
  if (keyFingerprint === undefined) return `the agent of ${name} does not report which key its host has; update it`;
  if (keyFingerprint !== key.fingerprint) return `${name} has another key than the cluster in /etc/corosync/authkey`;
  return undefined;
}

/**
 * Completes a rotation of the corosync key once all hosts have the new key file, or rolls the rotation back. Returns
 * undefined if no rotation is in progress, or the cluster has no quorum.
 */
export function continueRotation(published: Published, observed: Observed): KeyStep | undefined {
  const { key, config, admitted } = published;
  if (key?.replaces === undefined || observed.membership === undefined) return undefined;
  // With a QDevice, offline hosts need the new corosync key too. A host with the old key cannot reach the others, but
  // could still get the QDevice's vote.
  const isNeeded = key.rotatesTo !== undefined && config.qdevice !== undefined;
  const late = config.nodes.find(({ name, nodeId }) => {
    const node = observed.nodes.get(name);
    const isThere = observed.membership?.has(nodeId) || (node?.alive && node.running);
    // A key fingerprint reported for an older `keyRevision` is stale: the host may have replaced its authkey since.
    const isDone = node?.keyFingerprint === key.fingerprint && node.keyRevision === key.revision;
    return admitted.includes(name) && (isThere || isNeeded) && !isDone;
  });
  const { fingerprint, revision, generation, rotatesTo, replaces, refused } = key;
  if (late === undefined) {
    const version = published.version + 1;
    const loaded: PublishedKey = {
      fingerprint,
      revision,
      generation: rotatesTo ?? generation,
      configVersion: version,
      ...(refused === undefined ? {} : { refused }),
    };
    const { before: _, addedLinks: __, ...rest } = published;
    const reason =
      rotatesTo === undefined ? "all members keep the key that they had" : "all members change to the new key";
    return { step: STEP, reason, publish: { ...rest, version, key: loaded } };
  }
  const { name } = late;
  const silent = observed.nodes.get(name)?.alive ? "" : "; its agent is silent, so restart that, or power the host off";
  if (rotatesTo === undefined)
    return { step: STEP, node: name, reason: `${name} has not taken the former key back${silent}` };
  const reason = `${name} has not replaced /etc/corosync/authkey${silent}`;
  if (observed.publishedForMs < REPLACE_DEADLINE_MS) return { step: STEP, node: name, reason };
  const back: PublishedKey = {
    fingerprint: replaces,
    revision: revision + 1,
    generation,
    replaces: fingerprint,
    refused: { generation: rotatesTo, node: name, reason },
  };
  return {
    step: STEP,
    node: name,
    reason: `${reason}; all hosts take the former key back`,
    publish: { ...published, key: back },
  };
}
