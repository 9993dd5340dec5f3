/** Returns the result of `work`, or undefined if it throws. For best-effort operations. */
export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
