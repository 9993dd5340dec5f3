import { sharedCall } from "../../../runtime/index.ts";

/** Merges the items of concurrent calls with the same key into one call of `work`, whose result they share. */
export function batched<I, T>(work: (items: I[]) => Promise<T>): (key: string, items: readonly I[]) => Promise<T> {
  const batches = new Map<string, { readonly waiting: I[]; readonly call: () => Promise<T> }>();
  return (key, items) => {
    const waiting: I[] = [];
    const batch = batches.get(key) ?? { waiting, call: sharedCall(() => work(waiting.splice(0))) };
    batches.set(key, batch);
    batch.waiting.push(...items);
    return batch.call();
  };
}
