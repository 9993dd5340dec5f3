/**
 * The target of a live migration. It may abort on its own until it has confirmed that it has all data (`Complete`).
 * From then on it must wait until the source gives the guest up, aborts or is fenced.
 */
import { isSameMove } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { KeyedMutex } from "../../runtime/index.ts";
import { obstacles } from "./check.ts";
import type { MigrationMark } from "./marks.ts";
import { isHandoverRecorded, type MoveParts, runOf } from "./parts.ts";
import type { MigrationRequest, Move, Needs } from "./types.ts";

/** Whether the source gave the guest up to the target, or kept it. `Unknown`: the target can never find out. */
type Verdict = "HandedOver" | "Aborted" | "Unknown";

export class Target {
  readonly #parts: MoveParts;
  readonly #mutex = new KeyedMutex();
  /** Incoming migrations whose QEMU this agent process started. One from before an agent restart cannot complete. */
  readonly #receiving = new WeakSet<MigrationMark>();
  /** Incoming migrations whose guest this agent process has already resumed. */
  readonly #taken = new WeakSet<MigrationMark>();
  /** Incoming migrations that wait for QEMU's start or the guest's memory. Deleting an entry aborts its migration. */
  readonly #waiting = new WeakSet<MigrationMark>();

  constructor(parts: MoveParts) {
    this.#parts = parts;
  }

  /** Handles a migration source's request. Requests that arrive while the guest is paused make no API call. */
  async answer(request: MigrationRequest): Promise<void> {
    const { move } = request;
    if (request.op === "check") return this.#check(move, request.needs);
    if (request.op === "prepare") return this.#mutex.run(move.guest, () => this.#prepare(move, request.setup));
    if (request.op === "complete") return this.#mutex.run(move.guest, () => this.#complete(move, request.seconds));
    if (request.op === "abort") {
      this.#interrupt(this.#markOf(move));
      return this.#follow(move, "Aborted");
    }
    const running = Promise.withResolvers<void>();
    this.#follow(move, "HandedOver", running.resolve).then(running.resolve, running.reject);
    return running.promise;
  }

  async #check(move: Move, needs: Needs): Promise<void> {
    const { node, mechanics, records } = this.#parts;
    const guest = records.guest(move.guest);
    if (guest === undefined)
      throw new QuorateError("GuestNotFound", `Guest "${move.guest}" is not known on ${node} yet`);
    this.#requireSettled(move);
    const causes = obstacles(needs, await mechanics.offer(guest, needs.cdImages));
    if (causes.length > 0)
      throw new QuorateError("LiveUnavailable", `"${move.guest}" cannot move live to ${node}: ${causes.join("; ")}`);
  }

  async #prepare(move: Move, setup: unknown): Promise<void> {
    const { marks, mechanics, records } = this.#parts;
    this.#requireSettled(move);
    const { metadata } = await records.admit(move);
    const addresses = mechanics.addressesOf(move.target);
    const mark: MigrationMark = { move, guestUid: metadata.uid ?? "", phase: "Incoming", addresses };
    await marks.set(mark);
    // Publish the migration in this node's Lease, then read the Guest again. If another node starts the guest
    // concurrently, either that node sees this Lease, or this read sees its start.
    await records.announce(new AbortController().signal);
    const admitted = await records.admit(move);
    await records.prepareArrival(admitted);
    await this.#waitFor(mark, mechanics.receive(move, admitted, setup));
    await records.refresh();
    this.#receiving.add(mark);
  }

  async #complete(move: Move, seconds: number | undefined): Promise<void> {
    const { clock, marks, mechanics, records } = this.#parts;
    const mark = this.#markOf(move);
    if (mark === undefined || !this.#receiving.has(mark) || records.whyCannotReceive(move))
      throw this.#abortedError(move);
    await this.#waitFor(mark, mechanics.complete(move));
    await marks.set({ ...mark, phase: "Complete", dataTime: rfc3339(clock.wallMs()), seconds });
  }

  /** Awaits a step of an incoming migration. Throws if `#interrupt` has aborted the migration meanwhile. */
  async #waitFor(mark: MigrationMark, work: Promise<void>): Promise<void> {
    this.#waiting.add(mark);
    const [result] = await Promise.allSettled([work]);
    if (!this.#waiting.delete(mark)) throw this.#abortedError(mark.move);
    if (result.status === "rejected") throw result.reason;
  }

  /** Aborts an incoming migration that is still waiting, for example for a CD image or for the guest's memory. */
  #interrupt(mark: MigrationMark | undefined): void {
    if (mark === undefined || !this.#waiting.delete(mark)) return;
    this.#receiving.delete(mark);
    // Discard the data received so far. If that fails, `#carryOut` tries again and reports the error.
    this.#parts.mechanics.discard(mark.move).catch(() => undefined);
  }

  #follow(move: Move, verdict: Verdict, onRunning?: () => void): Promise<void> {
    return this.#mutex.run(move.guest, () => this.#carryOut(move, verdict, onRunning));
  }

  /**
   * Ends an incoming migration. Resumes the guest if the source gave it up, and discards the received data if the
   * source aborted. If the outcome is unknown, fully received disks are kept.
   * @param onRunning set if the source is waiting for confirmation that the guest runs here
   */
  async #carryOut(move: Move, verdict: Verdict, onRunning?: () => void): Promise<void> {
    const { marks, mechanics, records } = this.#parts;
    let mark = this.#markOf(move);
    if (onRunning !== undefined && (mark === undefined || mark.phase === "Incoming")) throw this.#abortedError(move);
    if (mark?.phase === "Complete" && verdict === "HandedOver") {
      mark = { ...mark, phase: "Resumed" };
      await marks.set(mark);
    }
    if (mark === undefined || this.#taken.has(mark)) return;
    try {
      if (mark.phase === "Resumed") await mechanics.resume(move, onRunning);
      // If the migration's outcome is unknown, keep fully received disks: no other node may have the last writes.
      else if (mark.dataTime !== undefined && verdict === "Unknown")
        await mechanics.salvage(move, mark.dataTime, mark.seconds);
      else await mechanics.discard(move);
    } catch (error) {
      await records.refresh();
      if (!records.hasProcess(move.guest)) this.#parts.marks.stuck.add(mark);
      throw error;
    }
    this.#parts.marks.stuck.delete(mark);
    await records.refresh();
    if (mark.phase === "Resumed") this.#taken.add(mark);
    else await marks.remove(move.guest);
  }

  /** Finishes or aborts an incoming migration based on the API objects, in case the source's request never arrives. */
  async settle(mark: MigrationMark): Promise<void> {
    const { marks, mechanics, records } = this.#parts;
    const { move, phase, addresses = [] } = mark;
    const isWaiting = this.#waiting.has(mark);
    if (phase === "Resumed") return this.#arrive(mark);
    if (this.#mutex.isTaken(move.guest) && !isWaiting) return;
    // The guest's data have all arrived, so listen for the source's request to commit or abort the migration.
    if (phase === "Complete") mechanics.listen(move, addresses).catch(() => undefined);
    const isOrphan = !isWaiting && !this.#receiving.has(mark);
    const givesUp = phase === "Incoming" && (isOrphan || records.whyCannotReceive(move) !== undefined);
    const verdict = givesUp ? "Aborted" : await this.#verdict(mark);
    if (verdict === undefined) return;
    this.#interrupt(mark);
    await this.#mutex.run(move.guest, async () => {
      // Apply the inferred outcome only if the migration's state has not changed during the wait for the mutex.
      if (marks.get(move.guest) === mark) await this.#carryOut(move, verdict);
    });
  }

  /**
   * Infers from the API objects how an incoming migration ended. The source's Lease must be read before the Guest.
   * Otherwise a migration that completes between the reads would appear in neither, and look aborted.
   */
  async #verdict({ move, guestUid }: MigrationMark): Promise<Verdict | undefined> {
    const { node, records } = this.#parts;
    const { isHeld, moves } = await records.readLease(move.source);
    const report = moves?.get(move.guest);
    const isReported = isSameMove(move, report);
    if (isReported && report?.phase !== "HandedOver" && report?.phase !== "Ended")
      return isHeld ? undefined : "Unknown";
    const guest = await records.readGuest(move.guest);
    if (guest?.metadata.uid !== guestUid || moves === undefined) return "Unknown";
    const { nodeName, lastNodeName, reservedRun = 0 } = guest.status ?? {};
    if (runOf(guest) === move.run && nodeName === node && lastNodeName === node) return "HandedOver";
    // Guest.status no longer shows the migration's outcome, as after a later start or move of the guest.
    if (runOf(guest) >= move.run || nodeName !== move.source || reservedRun < move.run) return "Unknown";
    return isReported ? "HandedOver" : "Aborted";
  }

  /**
   * Resumes a guest that has migrated here. Stops reporting the migration in this node's Lease once the CRM has bound
   * the guest here, or once the source has stopped reporting it.
   */
  async #arrive(mark: MigrationMark): Promise<void> {
    const { marks, records } = this.#parts;
    const { move } = mark;
    await this.#follow(move, "HandedOver");
    const isOver =
      isHandoverRecorded(mark, await records.readGuest(move.guest)) ||
      !isSameMove(move, (await records.readLease(move.source)).moves?.get(move.guest));
    if (isOver) await marks.remove(move.guest);
  }

  #markOf(move: Move): MigrationMark | undefined {
    const mark = this.#parts.marks.get(move.guest);
    return isSameMove(move, mark?.move) && mark?.move.source === move.source ? mark : undefined;
  }

  #requireSettled({ guest }: Move): void {
    const { node, marks } = this.#parts;
    if (marks.get(guest) !== undefined)
      throw new QuorateError("Locked", `an earlier migration of Guest "${guest}" is not settled on ${node} yet`);
  }

  #abortedError(move: Move): QuorateError {
    const { node, records } = this.#parts;
    const why = records.whyCannotReceive(move) ?? "see its agent's log";
    return new QuorateError("Aborted", `${node} has aborted the migration of Guest "${move.guest}": ${why}`);
  }
}
