/**
 * Lets concurrent callers share one call of the work. A result is never older than the request for it: callers that
 * arrive during a call share the next one, which gets the arguments of the first of them.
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
