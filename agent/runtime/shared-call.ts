/**
 * Wraps `work` so that concurrent callers share one call. Callers that arrive during a call share the next one, so no
 * result predates its request. A shared call uses its first caller's arguments.
 */
export function sharedCall<A extends unknown[], T>(work: (...args: A) => Promise<T>): (...args: A) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return (...args) => {
    next ??= last.then(() => {
      next = undefined;
      return work(...args);
    });
    last = next.catch(() => undefined);
    return next;
  };
}
