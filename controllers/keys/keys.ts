import { create, type KubeApi, type ObjectKey, patch, SECRETS, type Secret, type Write } from "../../lib/kube/index.ts";

export interface Keys {
  /** The Secret's `data`: entry name -> value in base64. */
  readonly data: Readonly<Record<string, string>>;
  /** The Secret's resourceVersion, or undefined if the Secret does not exist. */
  readonly resourceVersion: string | undefined;
}

const LABELS = { "app.kubernetes.io/managed-by": "quorate" };

export async function readKeys(client: Pick<KubeApi, "get">, secret: ObjectKey): Promise<Keys> {
  const found = await client.get(SECRETS, secret);
  return { data: found?.data ?? {}, resourceVersion: found?.metadata.resourceVersion };
}

/**
 * Sets entries of a Secret, and keeps its other entries. The write fails if the Secret has changed since `seen` was
 * read, so that it never replaces a key that was stored concurrently.
 * @param data entry name -> value in base64; null removes the entry
 */
export function writeKeys(
  secret: ObjectKey,
  seen: Keys,
  data: Readonly<Record<string, string | null>>,
  fieldManager: string,
): Write {
  if (seen.resourceVersion !== undefined)
    return patch(SECRETS, secret, { metadata: { resourceVersion: seen.resourceVersion }, data }, fieldManager);
  const made = Object.fromEntries(Object.entries(data).flatMap(([name, key]) => (key === null ? [] : [[name, key]])));
  return create(SECRETS, { metadata: { ...secret, labels: LABELS }, type: "Opaque", data: made }, fieldManager);
}

/**
 * Whether the legacy key Secret in a cluster's namespace can be deleted, because all its entries have been copied to
 * the Secret in the release namespace.
 * @param kept entry name in the legacy Secret -> the base64 value stored in the release namespace
 */
export function isMoved(old: Secret, kept: Readonly<Record<string, string | undefined>>): boolean {
  return Object.entries(old.data ?? {}).every(([name, value]) => kept[name] === value);
}
