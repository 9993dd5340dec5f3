/**
 * Simulated guests: where each one runs, and which starts, stops and moves fail. A guest can run on several hosts at
 * once, as in reality. The invariants check that this never happens.
 */
import { type FailureModel, failureModel, type Scenario } from "./scenario.ts";

const NONE: ReadonlyMap<string, number> = new Map();

export class Guests {
  /** The guests with an injected start or stop failure since their last successful start. */
  readonly failing = new Set<string>();
  /** By node: the running guests, with their start times in virtual milliseconds. */
  readonly #running = new Map<string, Map<string, number>>();
  /** By node: the guests paused in a live migration, with their start times. */
  readonly #held = new Map<string, Map<string, number>>();
  readonly #models = new Map<string, FailureModel>();
  readonly #failedStarts = new Map<string, number>();
  readonly #failedMoves = new Map<string, number>();
  readonly #hung = new Set<string>();
  readonly #panicked = new Set<string>();
  /** The unresponsive guest processes, as `guest@node`. */
  readonly #hanging = new Set<string>();
  /** By `guest@node`: when the guest last stopped running there. */
  readonly #endedAt = new Map<string, number>();
  readonly #copies = new Map<string, number>();
  /** Guests that run on more than one host. */
  readonly onSeveral = new Set<string>();
  readonly #now: () => number;

  /** @param now virtual milliseconds */
  constructor(scenario: Scenario, now: () => number) {
    this.#now = now;
    for (const [id, service] of Object.entries(scenario.services))
      this.#models.set(id, failureModel(id, service.failure_model));
  }

  runsOn(id: string, node: string): boolean {
    return this.#running.get(node)?.has(id) === true;
  }

  /** When the guest started on the node, in virtual milliseconds. Undefined if it does not run there. */
  startedAt(id: string, node: string): number | undefined {
    return this.#running.get(node)?.get(id);
  }

  /** When the guest last ran on the node, in virtual milliseconds. */
  lastRanAt(id: string, node: string): number {
    return this.runsOn(id, node) ? this.#now() : (this.#endedAt.get(`${id}@${node}`) ?? -Infinity);
  }

  /** The sorted names of the nodes on which the guest runs. */
  nodesOf(id: string): string[] {
    return [...this.#running]
      .filter(([, ids]) => ids.has(id))
      .map(([node]) => node)
      .sort();
  }

  runningOn(node: string): ReadonlySet<string> {
    return new Set(this.#running.get(node)?.keys());
  }

  setRunning(id: string, node: string, running: boolean): void {
    const ids = this.#running.getOrInsert(node, new Map<string, number>());
    if (running === ids.has(id)) return;
    this.#hanging.delete(`${id}@${node}`);
    if (running) ids.set(id, this.#now());
    else if (ids.delete(id)) this.#endedAt.set(`${id}@${node}`, this.#now());
    this.#count(id, running ? 1 : -1);
  }

  /** Ends all guest processes on a host that lost power. */
  lose(node: string): void {
    for (const id of this.runningOn(node)) this.setRunning(id, node, false);
    this.#held.delete(node);
  }

  hang(id: string, node: string): void {
    this.#hanging.add(`${id}@${node}`);
  }

  endHangs(): void {
    this.#hanging.clear();
  }

  hangs(id: string, node: string): boolean {
    return this.#hanging.size > 0 && this.#hanging.has(`${id}@${node}`) && this.runsOn(id, node);
  }

  /** The guests that are paused on the node, with their start times. */
  heldOn(node: string): ReadonlyMap<string, number> {
    return this.#held.get(node) ?? NONE;
  }

  isHeld(id: string, node: string): boolean {
    return this.heldOn(node).has(id);
  }

  /** Registers a paused guest process on the node, such as the target of a live migration. */
  await(id: string, node: string, since = this.#now()): void {
    this.#held.set(node, new Map(this.heldOn(node)).set(id, since));
  }

  /** Pauses the guest on the node. @returns false if it does not run there, or hangs */
  pause(id: string, node: string): boolean {
    const since = this.startedAt(id, node);
    if (since === undefined || this.hangs(id, node)) return false;
    this.setRunning(id, node, false);
    this.await(id, node, since);
    return true;
  }

  /** Resumes the guest on the node. @returns false if it is not paused there */
  resume(id: string, node: string): boolean {
    const since = this.heldOn(node).get(id);
    if (since === undefined) return false;
    this.dismiss(id, node);
    this.#panicked.delete(`${id}@${node}`);
    this.setRunning(id, node, true);
    this.#running.get(node)?.set(id, since);
    return true;
  }

  /** Kills the guest's paused process on the node, if there is one. */
  dismiss(id: string, node: string): void {
    this.#held.get(node)?.delete(id);
  }

  /** Whether the scenario makes the node fail the compatibility check before the guest's live migration. */
  isUnfit(id: string, node: string): boolean {
    const { not_live: isUnfit = false, only_on_node: only = node } = this.#model(id);
    return isUnfit && only === node;
  }

  #count(id: string, change: 1 | -1): void {
    const copies = (this.#copies.get(id) ?? 0) + change;
    this.#copies.set(id, copies);
    if (copies > 1) this.onSeveral.add(id);
    else this.onSeveral.delete(id);
  }

  /** Starts the guest on the node. @returns false if the scenario makes the start fail, "hangs" if it never ends */
  start(id: string, node: string): boolean | "hangs" {
    const model = this.#model(id);
    this.failing.add(id);
    if (model.start_hangs === true && !this.#hung.has(id)) {
      this.#hung.add(id);
      return "hangs";
    }
    if (this.#fails(this.#failedStarts, id, model.start_failures, model, node)) return false;
    if (this.panicsAfter(id, node) === undefined) this.failing.delete(id);
    this.#panicked.delete(`${id}@${node}`);
    this.setRunning(id, node, true);
    return true;
  }

  /** Virtual milliseconds from the guest's start on the node to its panic. Undefined if it does not panic. */
  panicsAfter(id: string, node: string): number | undefined {
    const { panics_after: seconds, only_on_node: only = node } = this.#model(id);
    return seconds === undefined || only !== node ? undefined : seconds * 1000;
  }

  /** Virtual milliseconds that the guest needs to shut down, beyond the usual time. */
  stopsAfter(id: string, node: string): number {
    return this.hangs(id, node) ? Number.POSITIVE_INFINITY : (this.#model(id).stops_after ?? 0) * 1000;
  }

  panic(id: string, node: string): void {
    this.setRunning(id, node, false);
    this.#panicked.add(`${id}@${node}`);
  }

  /** Whether the guest's last run on the node ended with a panic. */
  hasPanicked(id: string, node: string): boolean {
    return this.#panicked.has(`${id}@${node}`);
  }

  stop(id: string, node: string): boolean {
    if (!this.runsOn(id, node)) return true;
    if (this.#model(id).cannot_stop) {
      this.failing.add(id);
      return false;
    }
    this.setRunning(id, node, false);
    return true;
  }

  /** Counts an attempt to migrate the guest off the node. @returns false if the scenario makes it fail */
  move(id: string, node: string): boolean {
    const model = this.#model(id);
    return !this.#fails(this.#failedMoves, id, model.move_failures, model, node);
  }

  #model(id: string): FailureModel {
    return this.#models.get(id) ?? failureModel(id, undefined);
  }

  /** Whether to fail this attempt to start or move the guest. `limit` attempts fail, then one succeeds, and so on. */
  #fails(counters: Map<string, number>, id: string, limit: number, model: FailureModel, node: string): boolean {
    if (model.only_on_node !== undefined && model.only_on_node !== node) return false;
    const failed = counters.get(id) ?? 0;
    if (failed < limit) {
      counters.set(id, failed + 1);
      return true;
    }
    counters.delete(id);
    return false;
  }
}
