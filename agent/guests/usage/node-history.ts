import type { UsageHistory, UsageRange, UsageValues } from "../../../controllers/relay/index.ts";
import type { Guest } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import { counter } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Host } from "../../host/index.ts";
import type { Reading, UnitLoad } from "../drivers/index.ts";
import {
  type Counters,
  diskCounters,
  growth,
  guestPorts,
  hostCards,
  interfaceCounters,
  type Pair,
  processCounters,
} from "./counters.ts";
import { History } from "./history.ts";

/** How long the usage history of a guest that left this node is kept, so that its graphs span a migration. */
const KEPT_MS = 24 * 3_600_000;
const MAX_DEPARTED = 256;
/** A guest's disk I/O counters are reread only after it has used this much CPU time, so that idle guests are cheap. */
const IDLE_CPU_MS = 10;

const LABELS = ["namespace", "guest"] as const;
const METRICS = [
  counter("quorate_guest_disk_read_bytes_total", "Bytes that a guest on this host has read from storage.", LABELS),
  counter("quorate_guest_disk_written_bytes_total", "Bytes that a guest on this host has written to storage.", LABELS),
  counter("quorate_guest_network_received_bytes_total", "Bytes that a guest on this host has received.", LABELS),
  counter("quorate_guest_network_sent_bytes_total", "Bytes that a guest on this host has sent.", LABELS),
];

interface Totals {
  readonly atMs: number;
  readonly load: UnitLoad;
  readonly cards: Counters;
}

interface GuestTotals extends Totals {
  readonly name: string;
  readonly disk: DiskTotals | undefined;
}

interface DiskTotals {
  readonly cpuMilliseconds: number;
  readonly bytes: Pair;
  /**
   * The guest's total disk I/O: the higher of the last two samples of `bytes`. A single sample can be too low, because
   * an exited process's I/O is missing until its parent reaps it.
   */
  readonly counted: Pair;
}

export interface NodeHistoryOptions {
  readonly namespace: string;
  readonly host: Pick<Host, "readFile" | "folders">;
  readonly clock: Pick<Clock, "elapsedMs">;
  readonly log: Pick<Logger, "warn">;
}

/** Adds disk and network rates to each CPU and memory reading, and keeps the history in memory. */
export class NodeHistory {
  readonly #options: NodeHistoryOptions;
  readonly #ofHost = new History();
  /** The guests' histories by uid, least recently sampled first. */
  readonly #ofGuests = new Map<string, { readonly history: History; readonly atMs: number }>();
  #host: (Totals & { readonly disks: Counters }) | undefined;
  #guests = new Map<string, GuestTotals>();
  /** The host's network interface names at the last sample. On a change, they are matched to guests again. */
  #interfaces = "";
  #cards: readonly string[] = [];
  #isBusy = false;
  #lastFailure = "";

  constructor(options: NodeHistoryOptions) {
    this.#options = options;
  }

  /** Records a sample. Never throws, and does nothing while an earlier call hangs, so it need not be awaited. */
  async record(reading: Reading, guests: readonly Guest[]): Promise<void> {
    const { host: load, atMs } = reading;
    if (this.#isBusy || load === undefined) return;
    this.#isBusy = true;
    try {
      const interfaces = await interfaceCounters(this.#options.host);
      const names = [...interfaces.keys()];
      const hasSameInterfaces = names.join() === this.#interfaces;
      if (!hasSameInterfaces) this.#cards = await hostCards(this.#options.host, names);
      await this.#recordHost(atMs, load, interfaces);
      await this.#recordGuests(reading, guests, interfaces, hasSameInterfaces);
      this.#interfaces = names.join();
    } catch (error) {
      const { message } = classify(error);
      if (message !== this.#lastFailure) this.#options.log.warn(`the graphs lack a sample: ${message}`);
      this.#lastFailure = message;
    } finally {
      this.#isBusy = false;
    }
  }

  /** The history of the guest with this uid, or of the host if none is given. */
  read(range: UsageRange, guestUid?: string): UsageHistory {
    const history = guestUid === undefined ? this.#ofHost : this.#ofGuests.get(guestUid)?.history;
    return (history ?? new History()).read(range, this.#options.clock.elapsedMs());
  }

  async #recordHost(atMs: number, load: UnitLoad, interfaces: Counters): Promise<void> {
    const { host } = this.#options;
    const cards = new Map([...interfaces].filter(([name]) => this.#cards.includes(name)));
    const [before, now] = [this.#host, { atMs, load, cards, disks: await diskCounters(host) }];
    this.#host = now;
    if (before === undefined || atMs <= before.atMs) return;
    const bytes = bytesOf(growth(before.disks, now.disks), growth(before.cards, cards));
    this.#ofHost.add(before.atMs, atMs, valuesOf(before, now, bytes));
  }

  async #recordGuests(
    { atMs, guests: loads }: Reading,
    guests: readonly Guest[],
    interfaces: Counters,
    hasSameInterfaces: boolean,
  ) {
    const { host, namespace } = this.#options;
    const present = new Map<string, GuestTotals>();
    for (const guest of guests) {
      const { name, uid = "" } = guest.metadata;
      const load = loads.get(name);
      if (load === undefined) continue;
      const known = this.#guests.get(uid);
      const before = known && atMs > known.atMs && isSameRun(known.load, load) ? known : undefined;
      const { disk, added } = await this.#disk(load, before?.disk);
      const ports =
        before && hasSameInterfaces
          ? [...before.cards.keys()]
          : await guestPorts(host, guest, load.processes?.mainPid, [...interfaces.keys()]);
      const now = { atMs, name, load, disk, cards: cardsAt(ports, interfaces) };
      present.set(uid, now);
      if (before === undefined) continue;
      const bytes = bytesOf(added, growth(before.cards, now.cards));
      for (const [i, count] of bytes.entries()) if (count !== null) METRICS[i]?.inc({ namespace, guest: name }, count);
      const history = this.#ofGuests.get(uid)?.history ?? new History();
      history.add(before.atMs, atMs, valuesOf(before, now, bytes));
      this.#ofGuests.delete(uid);
      this.#ofGuests.set(uid, { history, atMs });
    }
    for (const [uid, { name }] of this.#guests)
      if (!present.has(uid)) for (const metric of METRICS) metric.remove({ namespace, guest: name });
    this.#guests = present;
    for (const [uid, last] of this.#ofGuests)
      if (atMs - last.atMs > KEPT_MS || this.#ofGuests.size > present.size + MAX_DEPARTED) this.#ofGuests.delete(uid);
  }

  async #disk(
    { cpuMilliseconds, processes }: UnitLoad,
    before: DiskTotals | undefined,
  ): Promise<{ disk: DiskTotals | undefined; added?: Pair }> {
    if (before && cpuMilliseconds - before.cpuMilliseconds < IDLE_CPU_MS) return { disk: before, added: [0, 0] };
    const bytes = processes && (await processCounters(this.#options.host, processes));
    if (bytes === undefined || before === undefined)
      return { disk: bytes && { cpuMilliseconds, bytes, counted: bytes } };
    const counted = [Math.max(bytes[0], before.bytes[0]), Math.max(bytes[1], before.bytes[1])] as const;
    const added = [Math.max(0, bytes[0] - before.counted[0]), Math.max(0, bytes[1] - before.counted[1])] as const;
    return { disk: { cpuMilliseconds, bytes, counted }, added };
  }
}

/** A guest's network counters, from its host-side interfaces: what the host receives there, the guest has sent. */
function cardsAt(ports: readonly string[], interfaces: Counters): Counters {
  const cards = new Map<string, Pair>();
  for (const port of ports) {
    const counted = interfaces.get(port);
    if (counted !== undefined) cards.set(port, [counted[1], counted[0]]);
  }
  return cards;
}

function isSameRun(before: UnitLoad, now: UnitLoad): boolean {
  return before.processes?.mainPid === now.processes?.mainPid && now.cpuMilliseconds >= before.cpuMilliseconds;
}

/** Flattens disk and network counts in the order of `METRICS`, with null for unknown ones. */
function bytesOf(disk: Pair | undefined, network: Pair | undefined): (number | null)[] {
  return [...(disk ?? [null, null]), ...(network ?? [null, null])];
}

function valuesOf(before: Totals, now: Totals, bytes: readonly (number | null)[]): UsageValues {
  const perSecond = (count: number | null = null) =>
    count === null ? null : (count * 1000) / (now.atMs - before.atMs);
  const cpu = perSecond(Math.max(0, now.load.cpuMilliseconds - before.load.cpuMilliseconds));
  return [
    cpu,
    now.load.memoryBytes,
    perSecond(bytes[0]),
    perSecond(bytes[1]),
    perSecond(bytes[2]),
    perSecond(bytes[3]),
  ];
}
