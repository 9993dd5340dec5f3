/** Like `Promise.all`, but rejects only after all work has settled, so that cleanup never races with it. */
export async function mapSettled<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const begun = items.map(work);
  await Promise.allSettled(begun);
  return Promise.all(begun);
}
