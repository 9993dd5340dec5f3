/**
 * Remembers the result for each object of a cache. Those are frozen, and a change makes a new one. Tests may change
 * theirs in place.
 */
export function onceForEach<K extends object, V>(read: (object: K) => V): (object: K) => V {
  const results = new WeakMap<K, { readonly result: V }>();
  return (object) => {
    const known = results.get(object) ?? { result: read(object) };
    if (Object.isFrozen(object)) results.set(object, known);
    return known.result;
  };
}
