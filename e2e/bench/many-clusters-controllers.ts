/**
 * The controllers of the bench many-clusters: the program itself, which answers questions about its own memory and
 * metrics.
 */
import { main } from "../../controllers/main.ts";
import { registry } from "../../lib/kube/index.ts";
import { answerParent } from "./child.ts";

export interface OwnUse {
  readonly rssBytes: number;
  readonly heapBytes: number;
  /** CPU time since the start, excluding the garbage collections that the benchmark forces. */
  readonly cpuSeconds: number;
}

const [renewalSeconds = "2", ...args] = process.argv.slice(2);
let collectingSeconds = 0;

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

answerParent({
  /** Measured after a garbage collection, so that only used memory counts. */
  use: async (): Promise<OwnUse> => {
    const before = cpuSeconds();
    globalThis.gc?.();
    collectingSeconds += cpuSeconds() - before;
    const { rss, heapUsed } = process.memoryUsage();
    return { rssBytes: rss, heapBytes: heapUsed, cpuSeconds: cpuSeconds() - collectingSeconds };
  },
  metrics: () => registry.metrics(),
});
await main(args, { leaseRenewalMilliseconds: Number(renewalSeconds) * 1000 });
process.disconnect?.();
