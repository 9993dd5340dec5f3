/**
 * The simulator in a worker thread, one call at a time. node:test tracks every promise of its own thread, which makes a
 * simulation more than twice as slow.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Jobs } from "./thread-main.ts";

let idle: Worker | undefined;

function inThread<N extends keyof Jobs>(name: N): Jobs[N] {
  return (async (argument: unknown) => {
    const options = { resourceLimits: { maxYoungGenerationSizeMb: 192 } };
    const worker = idle ?? new Worker(new URL("./thread-main.ts", import.meta.url), options);
    idle = undefined;
    worker.ref();
    worker.postMessage({ name, argument });
    // An exception ends the worker, and rejects this.
    const [result] = await once(worker, "message");
    worker.unref();
    idle = worker;
    return result;
  }) as Jobs[N];
}

export const simulate = inThread("simulate");
export const simulateWithBound = inThread("simulateWithBound");
export const search = inThread("search");
export const untilViolation = inThread("untilViolation");
export const play = inThread("play");
