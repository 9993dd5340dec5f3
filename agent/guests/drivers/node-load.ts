import type { Guest, NodeUsage } from "../../../crds/index.ts";
import { gauge, objectCounter, rfc3339 } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { type Host, type HostMemoryUse, memoryUse } from "../../host/index.ts";
import { guestProcess } from "./definition.ts";
import type { Guests } from "./guests.ts";
import type { UnitLoad } from "./load.ts";

interface Load {
  readonly cpuMillicores: number;
  readonly memoryBytes: number;
}

/** The cumulative CPU time and the current memory use of a guest or of the host. */
export interface Sample {
  readonly cpuMilliseconds: number;
  readonly memoryBytes: number;
}

/** The raw CPU and memory usage of the host and its guests at one moment. */
export interface Reading {
  readonly atMs: number;
  readonly host: Sample | undefined;
  readonly guests: ReadonlyMap<string, UnitLoad>;
}

/** The time constant of the load's moving average, so that the scheduler does not move guests for brief peaks. */
const SMOOTHED_OVER_MS = 60_000;
/** The minimum interval between load updates in the ClusterNode's status, unless a guest starts or stops. */
const SHOWN_EVERY_MS = 60_000;
const MATTERS = { share: 0.1, cpuMillicores: 50, memoryBytes: 16 * 1024 * 1024 };

interface MovingAverage {
  readonly sample: Sample;
  readonly at: number;
  /** The smoothed CPU and memory usage. Undefined until there are two samples of the CPU time. */
  readonly load?: Load;
}

/** Adds a sample to the moving average of a guest's or host's load, over about a minute. Pure. */
export function addSample(before: MovingAverage | undefined, sample: Sample, now: number): MovingAverage {
  const elapsed = before === undefined ? 0 : now - before.at;
  const spent = spentSince(before, sample);
  if (before === undefined || spent === undefined || elapsed <= 0) return { sample, at: now };
  const weight = before.load === undefined ? 1 : 1 - Math.exp(-elapsed / SMOOTHED_OVER_MS);
  const towards = (old: number | undefined, current: number) =>
    (old ?? current) + weight * (current - (old ?? current));
  const load = {
    cpuMillicores: towards(before.load?.cpuMillicores, (spent / elapsed) * 1000),
    memoryBytes: towards(before.load?.memoryBytes, sample.memoryBytes),
  };
  return { sample, at: now, load };
}

/** The CPU milliseconds used since the previous sample. Undefined without one, or if a restart reset the counter. */
function spentSince(before: MovingAverage | undefined, { cpuMilliseconds }: Sample): number | undefined {
  const spent = before === undefined ? -1 : cpuMilliseconds - before.sample.cpuMilliseconds;
  return spent < 0 ? undefined : spent;
}

/** Whether the load has changed enough to publish it. Pure. */
export function isSignificantChange(shown: NodeUsage, now: NodeUsage): boolean {
  const [before = [], after = []] = [shown.guests, now.guests];
  const known = new Map(before.map((guest) => [guest.name, guest]));
  return (
    differs(shown, now) ||
    before.length !== after.length ||
    after.some((guest) => differs(known.get(guest.name), guest))
  );
}

function differs(shown: Partial<Load> | undefined, now: Partial<Load>): boolean {
  return (["cpuMillicores", "memoryBytes"] as const).some((what) => {
    const [before, after] = [shown?.[what], now[what]];
    if (before === undefined || after === undefined) return before !== after;
    return Math.abs(after - before) > Math.max(MATTERS[what], before * MATTERS.share);
  });
}

export interface NodeLoadOptions extends Pick<NodeContext, "namespace" | "host" | "clock"> {
  readonly drivers: Pick<Guests, "loads">;
}

/** Measures the CPU and memory usage of this host and of each guest, for the `Dynamic` scheduler and for metrics. */
export class NodeLoad {
  readonly #options: NodeLoadOptions;
  #guests = new Map<string, MovingAverage>();
  #host: Sample | undefined;
  /** The host's average load without its guests. Kept apart, so that the total drops at once when a guest leaves. */
  #rest: MovingAverage | undefined;
  #shown: { readonly usage: NodeUsage; readonly at: number } | undefined;

  constructor(context: ContextOf<NodeLoadOptions>, collaborators: Collaborators<NodeLoadOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  /** The load for `ClusterNode.status.usage`, updated only on significant changes. Undefined until measured. */
  get usage(): NodeUsage | undefined {
    return this.#shown?.usage;
  }

  /** Samples the host and its guests. @param guests the guests that run on this host */
  async measure(guests: readonly Guest[]): Promise<Reading> {
    const { clock, drivers, namespace, host } = this.#options;
    const now = clock.elapsedMs();
    const sample = hostSample(await text(host, "/proc/stat"), await memoryUse(host));
    const loads = await drivers.loads(guests.flatMap((guest) => guestProcess(guest, namespace) ?? []));
    if (sample !== undefined) this.#followRest(sample, loads, now);
    for (const [guest, load] of loads)
      cpuSeconds.inc({ namespace, guest }, (spentSince(this.#guests.get(guest), load) ?? 0) / 1000);
    for (const guest of this.#guests.keys()) if (!loads.has(guest)) memoryBytes.remove({ namespace, guest });
    for (const [guest, load] of loads) memoryBytes.set({ namespace, guest }, load.memoryBytes);
    this.#guests = new Map([...loads].map(([name, load]) => [name, addSample(this.#guests.get(name), load, now)]));
    this.#show(now);
    return { atMs: now, host: sample, guests: loads };
  }

  #followRest(host: Sample, loads: ReadonlyMap<string, Sample>, now: number): void {
    const spent = [...loads].map(([name, load]) => spentSince(this.#guests.get(name), load));
    const ofHost = host.cpuMilliseconds - (this.#host ?? host).cpuMilliseconds;
    const sample = {
      cpuMilliseconds: (this.#rest?.sample.cpuMilliseconds ?? 0) + Math.max(0, ofHost - sum(spent)),
      memoryBytes: Math.max(0, host.memoryBytes - sum([...loads.values()].map((load) => load.memoryBytes))),
    };
    // A guest's usage is unknown for the interval in which it started or stopped.
    const isKnown = loads.size === this.#guests.size && !spent.includes(undefined);
    this.#rest = isKnown ? addSample(this.#rest, sample, now) : { ...this.#rest, sample, at: now };
    this.#host = host;
  }

  #show(now: number): void {
    const guests = [...this.#guests].flatMap(([name, { load }]) =>
      load === undefined ? [] : [{ name, ...whole(load) }],
    );
    const rest = this.#rest?.load;
    if (rest === undefined && guests.length === 0) return;
    const total = (what: keyof Load) => Math.round(sum([rest, ...guests].map((load) => load?.[what])));
    const usage = {
      ...(rest && { cpuMillicores: total("cpuMillicores"), memoryBytes: total("memoryBytes") }),
      measurementTime: rfc3339(this.#options.clock.wallMs()),
      guests: guests.sort((a, b) => (a.name < b.name ? -1 : 1)),
    };
    const shown = this.#shown;
    const names = ({ guests = [] }: NodeUsage) => guests.map(({ name }) => name).join();
    if (
      shown === undefined ||
      names(shown.usage) !== names(usage) ||
      (now - shown.at >= SHOWN_EVERY_MS && isSignificantChange(shown.usage, usage))
    )
      this.#shown = { usage, at: now };
  }
}

function sum(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0);
}

function whole({ cpuMillicores, memoryBytes }: Load): Load {
  return { cpuMillicores: Math.round(cpuMillicores), memoryBytes: Math.round(memoryBytes) };
}

const cpuSeconds = objectCounter("quorate_guest_cpu_seconds_total", "CPU time that a guest on this host has used.", [
  "namespace",
  "guest",
]);
const memoryBytes = gauge("quorate_guest_memory_bytes", "Memory that a guest on this host uses.", [
  "namespace",
  "guest",
]);

/** The host's total CPU time and used memory. @param stat the text of /proc/stat */
export function hostSample(stat: string, memory: HostMemoryUse | undefined): Sample | undefined {
  const [, user, nice, system, , , irq, softirq] = (/^cpu .*$/m.exec(stat)?.[0] ?? "").split(/\s+/).map(Number);
  const ticks = (user ?? Number.NaN) + (nice ?? 0) + (system ?? 0) + (irq ?? 0) + (softirq ?? 0);
  if (!Number.isFinite(ticks) || memory === undefined) return undefined;
  return { cpuMilliseconds: ticks * 10, memoryBytes: memory.totalBytes - memory.availableBytes };
}

async function text(host: Host, path: string): Promise<string> {
  return (await host.readFile(path))?.toString() ?? "";
}
