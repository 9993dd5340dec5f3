/** The API server's keys in etcd, through etcd's JSON gateway. Keys are base64 there, and numbers are strings. */

export interface StoredKeys {
  readonly revision: number;
  /** Each key with the revision of its last change. */
  readonly keys: readonly { readonly key: string; readonly revision: number }[];
}

export async function storedKeys(etcdUrl: string): Promise<StoredKeys> {
  const all = { key: btoa("/registry/"), range_end: btoa("/registry0"), keys_only: true };
  const { header, kvs } = (await call(etcdUrl, "range", all)) as {
    header: { revision: string };
    kvs: { key: string; mod_revision: string }[];
  };
  return {
    revision: Number(header.revision),
    keys: kvs.map(({ key, mod_revision }) => ({ key: atob(key), revision: Number(mod_revision) })),
  };
}

/** Deletes keys, bypassing finalizers and admission. Each gets its own revision, as the API server's caches expect. */
export async function deleteKeys(etcdUrl: string, keys: readonly string[]): Promise<void> {
  for (const key of keys) await call(etcdUrl, "deleterange", { key: btoa(key) });
}

async function call(etcdUrl: string, method: string, body: object): Promise<unknown> {
  const response = await fetch(`${etcdUrl}/v3/kv/${method}`, { method: "POST", body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`etcd refused ${method}: ${await response.text()}`);
  return response.json();
}
