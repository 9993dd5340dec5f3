/** Simulates the agents' status writes: guest states, load, replication runs, and lookups of new guests. */
import { GuestRecords, Guests, GuestWatch, NodeLoad } from "../../agent/guests/drivers/index.ts";
import { FakeDriver } from "../../agent/guests/drivers/testing/fake-driver.ts";
import { IDLE_COLLABORATORS } from "../../agent/guests/drivers/testing/idle-collaborators.ts";
import type { Host } from "../../agent/host/index.ts";
import { jobRunnerWithFakes } from "../../agent/replication/jobs/testing/fake-jobs.ts";
import { agentManager, CLUSTER_NODES, type ClusterNodeStatus, GUESTS, REPLICATION_JOBS } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { KubeClient, WatchCache } from "../../lib/kube/index.ts";
import { processLog } from "../../lib/log.ts";
import { answerParent } from "./child.ts";

const TICK_MS = 1_000;
const LOAD_MS = 10_000;
const STATUS_MS = 2_000;
/** Most runs send little; one in fifty takes long enough to show progress. */
const SEND_MS = { short: 500, long: 40_000, longOnes: 0.02 };

const [namespace = "", kubeconfig, ...nodes] = process.argv.slice(2);
const client = KubeClient.fromKubeconfig(kubeconfig, { timeoutMs: 60_000, userAgent: "quorate-bench-agents" });
const log = Object.assign(processLog("bench"), { level: "silent" });
const guests = new WatchCache({ client, type: GUESTS, namespace });
const jobs = new WatchCache({ client, type: REPLICATION_JOBS, namespace });
const stop = new AbortController();

/** A load that follows a random walk. */
class Wandering {
  readonly #usual: number;
  readonly #spread: number;
  #total = 0;
  #now: number;

  /** @param spread how far it goes up or down in a step at most, as a share */
  constructor(usual: number, spread: number) {
    this.#usual = usual;
    this.#spread = spread;
    this.#now = usual;
  }

  /** Takes one random step, biased towards the usual value. */
  next(): number {
    const moved = this.#now * (1 + (Math.random() * 2 - 1) * this.#spread);
    this.#now = moved + (this.#usual - moved) * 0.2;
    return this.#now;
  }

  /** Takes one step, and returns the cumulative total. */
  sum(): number {
    this.#total += this.next();
    return this.#total;
  }
}

function startAgent(node: string): void {
  const driver = new FakeDriver();
  const drivers = new Guests({ drivers: [driver] } as unknown as ConstructorParameters<typeof Guests>[0]);
  const loads = new Map<string, { cpu: Wandering; memory: Wandering }>();
  const host = { cpu: new Wandering(LOAD_MS * 8, 0.1), memory: new Wandering(64 * 1024 ** 2, 0.01) };
  const own = () => guests.list(namespace).filter(({ status }) => status?.nodeName === node);
  const load = new NodeLoad(
    {
      namespace,
      clock: systemClock,
      host: { readFile: async (path: string) => Buffer.from(ofKernel(path, host)) } as unknown as Host,
    },
    {
      drivers: {
        loads: async (running) =>
          new Map(
            running.map(({ name }) => {
              const known = loads.get(name) ?? {
                cpu: new Wandering(LOAD_MS * (0.05 + Math.random()), 0.3),
                memory: new Wandering(1024 ** 3, 0.01),
              };
              loads.set(name, known);
              return [name, { cpuMilliseconds: known.cpu.sum(), memoryBytes: known.memory.next() }];
            }),
          ),
      },
    },
  );
  const watch = new GuestWatch(
    { node, namespace, client, clock: systemClock, log },
    {
      ...IDLE_COLLABORATORS,
      drivers,
      guestRecords: new GuestRecords({ readFile: async () => undefined } as unknown as Host, namespace),
      guests: () => guests.list(namespace),
      renewedAt: () => undefined,
      onChange: () => undefined,
    },
  );
  const runner = jobRunnerWithFakes({
    node,
    namespace,
    client,
    jobs: () => jobs.list(namespace),
    guest: (name) => guests.get(`${namespace}/${name}`),
    sendMs: () => (Math.random() < SEND_MS.longOnes ? SEND_MS.long : SEND_MS.short),
  });
  every(TICK_MS, async () => {
    for (const { metadata } of own()) driver.started.add(metadata.name);
    await watch.observe();
    await watch.report();
  });
  every(TICK_MS, async () => runner.tick(stop.signal));
  every(LOAD_MS, async () => void (await load.measure(own())));
  let shown = "{}";
  every(STATUS_MS, async () => {
    const { usage } = load;
    const status = { ...(usage === undefined ? {} : { usage }), ...soughtHere() };
    const text = JSON.stringify(status);
    if (shown === text) return;
    // The other process of the bench writes the rest of this status, so this needs a manager of its own.
    const options = { fieldManager: `${agentManager(node)}-host`, force: true };
    await client.applyStatus(CLUSTER_NODES, { metadata: { name: node, namespace }, status }, options);
    shown = text;
  });
}

/** Reports that this host has no trace of the unplaced guests, which are all new. */
function soughtHere(): Pick<ClusterNodeStatus, "sought"> {
  const unplaced = guests.list(namespace).filter(({ status }) => status?.nodeName === undefined);
  const guestUids = unplaced.flatMap(({ metadata }) => metadata.uid ?? []);
  return guestUids.length === 0 ? {} : { sought: { guestUids, guests: [], disks: [] } };
}

/** Files of /proc of a host with this load, as far as they are read. */
function ofKernel(path: string, { cpu, memory }: { cpu: Wandering; memory: Wandering }): string {
  return path === "/proc/stat"
    ? `cpu ${Math.round(cpu.sum() / 10)} 0 0 0 0 0 0\n`
    : `MemTotal: 268435456 kB\nMemAvailable: ${268435456 - Math.round(memory.next())} kB\n`;
}

/** Repeats the work with pauses of `ms`, after a random initial delay. */
function every(ms: number, work: () => Promise<void>): void {
  const run = async () => {
    await systemClock.sleep(Math.random() * ms);
    while (!stop.signal.aborted) {
      await work().catch((error: unknown) => process.stderr.write(`${String(error)}\n`));
      await systemClock.sleep(ms);
    }
  };
  void run();
}

answerParent({
  begin: async () => {
    await Promise.all([guests.start(), jobs.start()]);
    for (const node of nodes) startAgent(node);
  },
  firstFailure: async () => {
    for (;;) {
      const failed = jobs.list(namespace).find(({ status }) => status?.state === "Failed");
      if (failed !== undefined) return `job "${failed.metadata.name}" failed: ${failed.status?.lastRun?.message}`;
      await systemClock.sleep(TICK_MS);
    }
  },
});
