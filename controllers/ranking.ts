/** The item with the lexicographically lowest rank. Ties are broken by name. */
export function lowest<Item>(
  items: readonly Item[],
  rankOf: (item: Item) => readonly number[],
  nameOf: (item: Item) => string,
): Item | undefined {
  const ranked = items.map((item) => ({ item, rank: rankOf(item), name: nameOf(item) }));
  return ranked.sort((a, b) => compare(a.rank, b.rank) || (a.name < b.name ? -1 : 1))[0]?.item;
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((number, index) => number !== b[index]);
  if (at < 0) return 0;
  return (a[at] ?? 0) < (b[at] ?? 0) ? -1 : 1;
}
