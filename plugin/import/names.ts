/** Converts arbitrary names to valid, unique Kubernetes names. Pure. */

/** Converts a name to a DNS label: `Büro_PC.example` gives `buro-pc-example`. Empty if no character is usable. */
export function labelOf(name: string, maxLength: number): string {
  const words = name
    .normalize("NFKD")
    .replaceAll(/\p{M}/gu, "")
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  const isValid = /^[a-z0-9-]+$/.test(name) && !name.startsWith("-") && !name.endsWith("-");
  return (isValid ? name : (words?.join("-") ?? "")).slice(0, maxLength).replace(/-+$/, "");
}

export interface Naming {
  readonly wanted: string;
  /** The Kubernetes name to use if the original name has no valid characters. */
  readonly fallback: string;
  /** Appended to resolve a name collision. Default: a counter. */
  readonly suffix?: string;
}

/**
 * Assigns each item a unique Kubernetes name. In a collision, an item whose original name was already valid keeps it,
 * or else the earliest item does. The others get a suffix.
 */
export function uniqueNames<T>(all: readonly T[], maxLength: number, naming: (item: T) => Naming): Map<T, string> {
  const candidates = all.map((item) => {
    const { wanted, fallback, suffix } = naming(item);
    const label = labelOf(wanted, maxLength) || fallback;
    return { item, label, suffix, isExact: label === wanted };
  });
  const names = new Map<T, string>();
  const taken = new Set<string>();
  const give = (item: T, name: string) => {
    if (taken.has(name) || names.has(item)) return;
    names.set(item, name);
    taken.add(name);
  };
  for (const { item, label, isExact } of candidates) if (isExact) give(item, label);
  for (const { item, label } of candidates) give(item, label);
  let count = 1;
  for (const { item, label, suffix } of candidates) {
    const ending = (end: string) => `${labelOf(label, maxLength - end.length - 1)}-${end}`;
    if (suffix !== undefined) give(item, ending(suffix));
    while (!names.has(item)) give(item, ending(String(++count)));
  }
  return new Map(all.map((item) => [item, names.get(item) ?? ""]));
}
