/**
 * Virtual time and the single run queue of a simulated cluster. Time moves only when all begun work has come to rest.
 * Events of the same moment happen in the order in which they were scheduled. So the same world always has the same
 * history.
 */
export class VirtualTime {
  /** Virtual milliseconds since the world began. */
  now = 0;
  readonly #heap: Alarm[] = [];
  #order = 0;
  #isStopped = false;

  /** @returns the alarm, to be given to `cancel` */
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

  /** When the next thing happens; undefined: nothing is waited for. */
  get next(): number | undefined {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.ring !== undefined) return first?.at;
      this.#pop();
    }
  }

  /** What is due later does not happen any more. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Lets happen what is due before `end`. @param afterEach called when all that one moment began has come to rest */
  async runUntil(end: number, afterEach?: () => void): Promise<void> {
    await atRest();
    for (let next = this.next; next !== undefined && next < end && !this.#isStopped; next = this.next) {
      this.now = next;
      while (this.#heap[0]?.at === next) this.#pop()?.ring?.();
      await atRest();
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
  /** Absent: it was cancelled. */
  ring: (() => void) | undefined;
}

function isBefore(a: Alarm, b: Alarm): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/**
 * Resolves when no callback of any promise is left to run. Node calls what `nextTick` was given only then, and this
 * without a turn of its event loop, which would cost more than most of what happens here.
 */
function atRest(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
