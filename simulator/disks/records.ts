/** What simulated guests write. The content of a disk is its last record, which leads to all earlier ones. */

export interface DataRecord {
  /** Counts the records of one guest, over all its runs and hosts. */
  readonly number: number;
  /** Virtual milliseconds. */
  readonly at: number;
  readonly previous: Content;
  /** The names of the volumes that have a record with this number. Any other was added later. */
  readonly volumes: readonly string[];
  /** This record marks a restore of `previous`. It ensures that the current data always have the highest number. */
  readonly isRestore?: true;
}

/** Undefined: an empty disk. */
export type Content = DataRecord | undefined;

/** The inconsistent content of a disk that is being copied. It holds no record. */
export const TORN: DataRecord = { number: 0, at: 0, previous: undefined, volumes: [] };

export function isTorn(content: Content): boolean {
  return content === TORN;
}

export function numberOf(content: Content): number {
  return content?.number ?? 0;
}

/** Whether a guest's volumes are mutually consistent. Its first volume must come first. */
export function isOneMoment(
  volumes: readonly { readonly id: { readonly volume: string }; readonly content: Content }[],
): boolean {
  const first = volumes[0]?.content;
  if (volumes.some(({ content }) => isTorn(content))) return false;
  return volumes.every(
    ({ id, content }) => numberOf(content) === numberOf(first) || first?.volumes.includes(id.volume) === false,
  );
}

/** Whether a disk with `content` has everything that `other` has. */
export function includes(content: Content, other: Content): boolean {
  let record = content;
  while (numberOf(record) > numberOf(other)) record = record?.previous;
  return record === other;
}

/** Milliseconds from the first to the last record of `newest` that `content` lacks. */
export function missingSpan(content: Content, newest: Content): number {
  let first = newest;
  for (let [kept, lost] = [content, newest]; kept !== lost; ) {
    if (numberOf(kept) > numberOf(lost) || isTorn(kept)) kept = kept?.previous;
    else [first, lost] = [lost, lost?.previous];
  }
  return (newest?.at ?? 0) - (first?.at ?? 0);
}
