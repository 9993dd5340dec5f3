/** Memoizes `read` per frozen object, such as a cache entry. Mutable objects, as in tests, are read every time. */
export function onceForEach<K extends object, V>(read: (object: K) => V): (object: K) => V {
  const results = new WeakMap<K, { readonly result: V }>();
  return (object) => {
    const known = results.get(object) ?? { result: read(object) };
    if (Object.isFrozen(object)) results.set(object, known);
    return known.result;
  };
}
