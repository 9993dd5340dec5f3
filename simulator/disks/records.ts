/** Models a simulated disk's content as a linked list of numbered writes ("records"), newest first. */

export interface DataRecord {
  /** The write's sequence number within its guest, across all restarts and hosts. */
  readonly number: number;
  /** The time of the write, in virtual milliseconds. */
  readonly at: number;
  readonly previous: Content;
  /** The names of the volumes that the guest had at this write. All of them receive it. */
  readonly volumes: readonly string[];
  /** This entry stands for a restore of older data. It gets a new number, so that restored data count as the newest. */
  readonly isRestore?: true;
}

/** A simulated disk's content: its latest write, which links to all earlier ones. Undefined for an empty disk. */
export type Content = DataRecord | undefined;

/** The inconsistent content of a partly copied disk. It contains none of the guest's writes. */
export const TORN: DataRecord = { number: 0, at: 0, previous: undefined, volumes: [] };

export function isTorn(content: Content): boolean {
  return content === TORN;
}

export function numberOf(content: Content): number {
  return content?.number ?? 0;
}

/** Whether a guest's volumes all end at the same write. `volumes[0]` must be the guest's first volume. */
export function isOneMoment(
  volumes: readonly { readonly id: { readonly volume: string }; readonly content: Content }[],
): boolean {
  const first = volumes[0]?.content;
  if (volumes.some(({ content }) => isTorn(content))) return false;
  // A volume that was not attached at that write has no later one.
  return volumes.every(({ id, content }) =>
    first?.volumes.includes(id.volume) === false
      ? numberOf(content) <= numberOf(first)
      : numberOf(content) === numberOf(first),
  );
}

/** Whether the disk content `content` contains every write of the content `other`. */
export function includes(content: Content, other: Content): boolean {
  let record = content;
  while (numberOf(record) > numberOf(other)) record = record?.previous;
  return record === other;
}

/** The data loss if a guest continues from `content`: milliseconds from the first to the last write that it lacks. */
export function missingSpan(content: Content, newest: Content): number {
  let first = newest;
  for (let [kept, lost] = [content, newest]; kept !== lost;) {
    if (numberOf(kept) > numberOf(lost) || isTorn(kept)) kept = kept?.previous;
    else [first, lost] = [lost, lost?.previous];
  }
  return (newest?.at ?? 0) - (first?.at ?? 0);
}
