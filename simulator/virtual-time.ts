import { pendingEncryption } from "../lib/corosync/key/index.ts";

/**
 * Virtual time and the single run queue of a simulation. Time advances only when no promise callback is pending.
 * Simultaneous events run in the order in which they were scheduled, so a simulation is deterministic.
 */
export class VirtualTime {
  /** Virtual milliseconds since the simulation began. */
  now = 0;
  readonly #heap: Alarm[] = [];
  #order = 0;
  #isStopped = false;

  /** Schedules the callback `ring` at a virtual time. @returns a handle for `cancel` */
  at(time: number, ring: () => void): Alarm {
    const alarm = { at: Math.max(time, this.now), order: this.#order++, ring };
    const heap = this.#heap;
    let i = heap.length;
    heap.push(alarm);
    while (i > 0) {
      const parent = (i - 1) >> 1;
      const above = heap[parent] as Alarm;
      if (!isBefore(alarm, above)) break;
      heap[i] = above;
      i = parent;
    }
    heap[i] = alarm;
    return alarm;
  }

  after(delay: number, ring: () => void): Alarm {
    return this.at(this.now + delay, ring);
  }

  cancel(alarm: Alarm): void {
    alarm.ring = undefined;
  }

  /** The virtual time of the next scheduled callback, if there is one. */
  get next(): number | undefined {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.ring !== undefined) return first?.at;
      this.#pop();
    }
  }

  /** Stops the simulation: `runUntil` returns without running the remaining scheduled callbacks. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Runs the alarms due before `end`. @param afterEach called when all work of one instant has finished */
  async runUntil(end: number, afterEach?: () => void): Promise<void> {
    await atRest();
    for (let next = this.next; next !== undefined && next < end && !this.#isStopped; next = this.next) {
      this.now = next;
      while (this.#heap[0]?.at === next) this.#pop()?.ring?.();
      await atRest();
      // Web Crypto needs the real event loop, which a simulation otherwise never enters.
      while (pendingEncryption !== undefined) await pendingEncryption.then(atRest);
      afterEach?.();
    }
    if (!this.#isStopped) this.now = Math.max(this.now, end);
  }

  #pop(): Alarm | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return first;
    let i = 0;
    for (;;) {
      const left = 2 * i + 1;
      if (left >= heap.length) break;
      const right = left + 1;
      const least = right < heap.length && isBefore(heap[right] as Alarm, heap[left] as Alarm) ? right : left;
      const below = heap[least] as Alarm;
      if (!isBefore(below, last)) break;
      heap[i] = below;
      i = least;
    }
    heap[i] = last;
    return first;
  }
}

export interface Alarm {
  readonly at: number;
  readonly order: number;
  /** The callback. Undefined once the alarm is cancelled. */
  ring: (() => void) | undefined;
}

function isBefore(a: Alarm, b: Alarm): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/** Resolves when the microtask queue is empty. `nextTick` achieves that without a costly turn of the event loop. */
function atRest(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
