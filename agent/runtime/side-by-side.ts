/**
 * Like `Promise.all`, but it rejects only when all work has ended. So a clean-up never meets work that is still under
 * way.
 */
export async function sideBySide<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const begun = items.map(work);
  await Promise.allSettled(begun);
  return Promise.all(begun);
}
