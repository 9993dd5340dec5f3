/** Creates, migrates and rotates a cluster's corosync key, and recovers a lost key from the members. */

import { COROSYNC_KEYS, KEYS_NAMESPACE, MANAGERS, nextKeyOf } from "../../crds/index.ts";
import { fingerprintOf, makeRecipient, type Recipient } from "../../lib/corosync/key/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { type KubeApi, remove, SECRETS, type Secret } from "../../lib/kube/index.ts";
import { isMoved, type Keys, readKeys, writeKeys } from "../keys/index.ts";
import type { CacheSnapshot, Controller, Work } from "../runtime/index.ts";
import { type OpenedKeys, openedKey, openKeys } from "./key-of-members.ts";
import type { PublishedKey } from "./rollout-types.ts";

/** The legacy Secret with the corosync key, in the cluster's namespace. The key is moved to the release namespace. */
const FORMER_KEY_NAME = "quorate-corosync-key";
/** The length of a corosync key, the same as corosync-keygen's default. */
const KEY_BYTES = 256;

/** The inputs of `decideKey` that need I/O or randomness. Each is fetched only on request. */
export interface KeyFacts {
  /** The corosync keys of all clusters, from the Secret in the release namespace. */
  readonly keys: Keys;
  /** The corosync key (base64) that an earlier Quorate installation left in another namespace, if any. */
  readonly keyElsewhere: string | undefined;
  readonly formerKey: Secret | undefined;
  /** A newly generated corosync key, in base64. */
  readonly newKey: string;
  /** An in-memory key pair. If the corosync key is lost, hosts send their copies encrypted to its public key. */
  readonly recipient: Recipient;
  /** The decrypted corosync keys that hosts have reported. */
  readonly opened: OpenedKeys;
}

export type KeyDecision =
  | { readonly needs: readonly (keyof KeyFacts)[] }
  /** Apply these Secret writes, then call `decideKey` again. `isTaken` marks a key recovered from the hosts. */
  | { readonly work: Work; readonly isTaken?: true }
  /** Fingerprints of the current corosync key and, during a rotation, of the next one. */
  | { readonly fingerprint: string; readonly next?: string }
  /** The Secret's corosync key is wrong or missing. Hosts may supply theirs, encrypted to `recipient`'s public key. */
  | { readonly problem: QuorateError; readonly recipient?: Recipient };

export interface KeyInput {
  readonly namespace: string;
  readonly releaseNamespace: string;
  /** Whether a corosync key may be generated, because no host has one yet. */
  readonly mayCreate: boolean;
  /** Whether this is the process's first read of the corosync key, which also deletes the key's legacy Secret. */
  readonly isFirst: boolean;
  readonly published: PublishedKey | undefined;
  /** All corosync members have loaded the latest corosync.conf, and with it the latest key. */
  readonly isLoaded: boolean;
  /** `spec.crypto.keyGeneration` differs from the current key's generation, so a rotation is requested. */
  readonly isRotated: boolean;
  /** The fingerprint of the key that most corosync members use. */
  readonly keyInUse: string | undefined;
  /** The key pair, from an earlier reconcile, to which hosts encrypt their copies of a lost corosync key. */
  readonly recipient: Recipient | undefined;
}

export function gatherKeys(
  client: Pick<KubeApi, "get">,
  releaseNamespace: string,
  randomBytes: (size: number) => Buffer,
): Controller<{ readonly keyRecipient?: Recipient | undefined }, KeyFacts>["gather"] {
  return {
    keys: () => readKeys(client, { namespace: releaseNamespace, name: COROSYNC_KEYS }),
    keyElsewhere: async ({ namespace, config }: CacheSnapshot) => {
      const before = config?.data?.[KEYS_NAMESPACE];
      if (before === undefined || before === releaseNamespace) return undefined;
      return (await readKeys(client, { namespace: before, name: COROSYNC_KEYS })).data[namespace];
    },
    formerKey: ({ namespace }) => client.get(SECRETS, { namespace, name: FORMER_KEY_NAME }),
    newKey: async () => randomBytes(KEY_BYTES).toString("base64"),
    recipient: async () => makeRecipient(),
    opened: async ({ namespace, nodes }, _now, _known, memory) => {
      const sealed = nodes.flatMap(({ status }) => status?.corosync?.sealedKey ?? []);
      return memory?.keyRecipient === undefined ? new Map() : openKeys(sealed, namespace, memory.keyRecipient);
    },
  };
}

/**
 * Decides the next step in creating, migrating, rotating or recovering a cluster's corosync key. Once hosts may have a
 * key, a lost one is recovered from them and never regenerated: hosts with different keys cannot communicate.
 */
export function decideKey(input: KeyInput, facts: Partial<KeyFacts>): KeyDecision {
  const { namespace, mayCreate, isFirst } = input;
  if (facts.keys === undefined) return { needs: ["keys"] };
  const kept = facts.keys.data[namespace];
  if (kept !== undefined) {
    if (isFirst && !("formerKey" in facts)) return { needs: ["formerKey"] };
    const former = isFirst ? facts.formerKey : undefined;
    if (former !== undefined && isMoved(former, { authkey: kept })) return { work: remove(SECRETS, former) };
    return rotate(input, facts, facts.keys, kept);
  }
  if (!("formerKey" in facts && "keyElsewhere" in facts)) return { needs: ["keyElsewhere", "formerKey"] };
  const found = facts.keyElsewhere ?? facts.formerKey?.data?.authkey;
  if (found === undefined && !mayCreate) return takeFromMembers(input, facts, facts.keys);
  const key = found ?? facts.newKey;
  if (key === undefined) return { needs: ["newKey"] };
  return { work: write(input, facts.keys, { [namespace]: key }) };
}

/** Rotates the corosync key. The new key is kept in a second Secret entry until all members have loaded it. */
function rotate(input: KeyInput, facts: Partial<KeyFacts>, keys: Keys, kept: string): KeyDecision {
  const { namespace, published, isLoaded, isRotated } = input;
  const entry = nextKeyOf(namespace);
  const nextKey = keys.data[entry];
  const fingerprint = fingerprintIn(kept);
  const next = nextKey === undefined ? undefined : fingerprintIn(nextKey);
  if (published?.replaces !== undefined) return { fingerprint, ...(next === undefined ? {} : { next }) };
  if (nextKey !== undefined && published !== undefined && next === published.fingerprint)
    return isLoaded
      ? { work: write(input, keys, { [namespace]: nextKey, [entry]: null }) }
      : { fingerprint: published.fingerprint };
  if (differs(input, fingerprint)) return { problem: keyDiffers(input) };
  if (nextKey !== undefined && !isRotated) return { work: write(input, keys, { [entry]: null }) };
  if (next !== undefined || !isRotated) return { fingerprint, ...(next === undefined ? {} : { next }) };
  if (facts.newKey === undefined) return { needs: ["newKey"] };
  return { work: write(input, keys, { [entry]: facts.newKey }) };
}

/** Whether `fingerprint` is not that of the key in use, as reported by the hosts or else stored with corosync.conf. */
function differs({ published, keyInUse }: KeyInput, fingerprint: string): boolean {
  return published !== undefined && (keyInUse ?? published.fingerprint) !== fingerprint;
}

/** Recovers a lost corosync key from the hosts. Called only when the Secret has no key, so it never overwrites one. */
function takeFromMembers(input: KeyInput, facts: Partial<KeyFacts>, keys: Keys): KeyDecision {
  const { namespace, keyInUse, published } = input;
  const recipient = input.recipient ?? facts.recipient;
  if (recipient === undefined) return { needs: ["recipient"] };
  if (facts.opened === undefined) return { needs: ["opened"] };
  // Quorum may need a corosync.conf that hosts cannot load without the key, so the published fingerprint suffices.
  const wanted = keyInUse ?? (published?.replaces === undefined ? published?.fingerprint : undefined);
  const key = wanted === undefined ? undefined : openedKey(wanted, facts.opened);
  if (key === undefined) return { problem: keyMissing(input), recipient };
  return { work: write(input, keys, { [namespace]: key.toString("base64") }), isTaken: true };
}

function write({ releaseNamespace }: KeyInput, keys: Keys, data: Record<string, string | null>): Work {
  return writeKeys({ namespace: releaseNamespace, name: COROSYNC_KEYS }, keys, data, MANAGERS.membership);
}

function keyMissing({ namespace, releaseNamespace, keyInUse }: KeyInput): QuorateError {
  const then =
    keyInUse === undefined
      ? "it is taken from the hosts as soon as their agents return it; bring them back, or restore it by hand (docs/reference/recovery.md)"
      : "it is being taken from the members";
  return new QuorateError(
    "KeyMissing",
    `the corosync key of the cluster in namespace "${namespace}" is gone: Secret ${releaseNamespace}/${COROSYNC_KEYS} has no entry "${namespace}"; ` +
      `the hosts keep running, and no change reaches them; ${then}`,
  );
}

function keyDiffers({ namespace, releaseNamespace }: KeyInput): QuorateError {
  return new QuorateError(
    "KeyDiffers",
    `entry "${namespace}" of Secret ${releaseNamespace}/${COROSYNC_KEYS} is not the corosync key that the hosts run with; they keep running, and no change reaches them; ` +
      `remove it, and the key is taken from the members: kubectl -n ${releaseNamespace} patch secret ${COROSYNC_KEYS} --type=merge -p '{"data":{"${namespace}":null}}'`,
  );
}

function fingerprintIn(base64: string): string {
  return fingerprintOf(Buffer.from(base64, "base64"));
}
