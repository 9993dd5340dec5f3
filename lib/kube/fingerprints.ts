interface Watched<T> {
  get(key: string): T | undefined;
  subscribe(onChange: (key: string) => void): () => void;
}

/**
 * Calls `onChange` when the fingerprint of a cached object changes. The initial fingerprint is "".
 * @returns a function that unsubscribes
 */
export function subscribeToFingerprints<T>(
  cache: Watched<T>,
  fingerprintOf: (object: T | undefined, key: string) => string,
  onChange: (key: string) => void,
): () => void {
  const known = new Map<string, string>();
  return cache.subscribe((key) => {
    const object = cache.get(key);
    const fingerprint = fingerprintOf(object, key);
    const isSame = (known.get(key) ?? "") === fingerprint;
    if (fingerprint === "" || object === undefined) known.delete(key);
    else known.set(key, fingerprint);
    if (!isSame) onChange(key);
  });
}
