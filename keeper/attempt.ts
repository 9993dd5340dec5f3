/** The result of the work, or undefined if it throws. For what may be unknown or left undone. */
export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
