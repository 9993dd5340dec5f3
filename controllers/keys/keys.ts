import { create, type KubeApi, type ObjectKey, patch, SECRETS, type Secret, type Write } from "../../lib/kube/index.ts";

export interface Keys {
  /** Base64, by entry. */
  readonly data: Readonly<Record<string, string>>;
  /** Undefined: there is no such Secret. */
  readonly resourceVersion: string | undefined;
}

const LABELS = { "app.kubernetes.io/managed-by": "quorate" };

export async function readKeys(client: Pick<KubeApi, "get">, secret: ObjectKey): Promise<Keys> {
  const found = await client.get(SECRETS, secret);
  return { data: found?.data ?? {}, resourceVersion: found?.metadata.resourceVersion };
}

/**
 * Writes entries of the Secret that was read, and keeps the others. The write is refused when the Secret has changed
 * since, so that a key that somebody else just made is not replaced.
 * @param data base64, by entry; null removes one that the Secret has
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
 * Whether the old Secret in a cluster's namespace can be deleted. Older versions kept the keys there. It can go when
 * all its entries are kept in the new place. A Secret with other entries is left to its owner.
 * @param kept base64, by the entry's name in the old Secret
 */
export function isMoved(old: Secret, kept: Readonly<Record<string, string | undefined>>): boolean {
  return Object.entries(old.data ?? {}).every(([name, value]) => kept[name] === value);
}
