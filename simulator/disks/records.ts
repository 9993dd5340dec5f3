/** What simulated guests write. The content of a disk is its last record, which leads to all earlier ones. */

export interface DataRecord {
  /** Counts the records of one guest, over all its runs and hosts. */
  readonly number: number;
  /** Virtual milliseconds. */
  readonly at: number;
  readonly previous: Content;
}

/** Undefined: an empty disk. */
export type Content = DataRecord | undefined;

export function numberOf(content: Content): number {
  return content?.number ?? 0;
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
    if (numberOf(kept) > numberOf(lost)) kept = kept?.previous;
    else [first, lost] = [lost, lost?.previous];
  }
  return (newest?.at ?? 0) - (first?.at ?? 0);
}
