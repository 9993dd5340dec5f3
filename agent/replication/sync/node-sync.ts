import { type Guest, pausesWithoutTarget, syncInForce, WOULD_WRITE_ALONE } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ConflictError } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import type { VolumeRef } from "../../storage/drivers/index.ts";
import { covers, READ_EVERY_MS } from "./copies.ts";
import { requirePolicyJob } from "./first-start.ts";
import { hostMechanics } from "./host-mechanics.ts";
import type { SyncMechanics, SyncParts } from "./parts.ts";
import { runBeforeMove } from "./runs.ts";
import { Source } from "./source.ts";
import { Target } from "./target.ts";

const AFTER_ERROR_MS = 1_000;

/** Runs the sending and receiving ends of synchronous replication on this node, independently for each guest. */
export class NodeSync {
  readonly #parts: SyncParts;
  readonly #mechanics: SyncMechanics;
  readonly #target: Target;
  readonly #sources = new Map<string, Source>();
  /** The guests that may have a synchronous copy here, with their last checked status and the time of that check. */
  readonly #cloned = new Map<string, { readonly record: string; readonly at: number } | undefined>();
  /** The running reconciles, including their backoff after an error, keyed by `source <guest>` or `target <guest>`. */
  readonly #busy = new Map<string, Promise<void>>();
  #knowsClones = false;
  #knowsSessions = false;
  #hasNews = true;

  constructor(context: ContextOf<SyncParts>, collaborators: Collaborators<SyncParts>, mechanicsOf = hostMechanics) {
    const parts = { ...context, ...collaborators };
    this.#parts = parts;
    this.#mechanics = mechanicsOf(parts);
    this.#target = new Target(parts, this.#mechanics.target);
    parts.caches.subscribe(() => {
      this.#hasNews = true;
    });
    this.#mechanics.serve(async (from, { completeId, attached = [], ...session }) => {
      if (parts.caches.guest(session.guest) === undefined)
        throw new QuorateError("GuestNotFound", `${parts.node} knows no such Guest`);
      if (completeId !== undefined) return this.#target.complete(from, { ...session, id: completeId });
      const former = await this.#formerName(session.guest);
      if (former !== undefined) await this.#target.save(former);
      return this.#target.prepare(from, session, attached).finally(() => this.#cloned.set(session.guest, undefined));
    });
    parts.replication.guardClones({
      beforeRun: (vmid) => this.#beforeRun(vmid),
      beforeRemoval: (volume, job) => this.#beforeRemoval(volume, job),
      save: (vmid, volume) => this.#save(vmid, volume),
    });
  }

  async #save(vmid: number, volume: VolumeRef | undefined): Promise<void> {
    const copy = await this.#parts.syncCopies.ofVmid(vmid);
    if (copy && (volume === undefined || covers(copy, volume.volume, volume.storage)))
      await this.#target.save(copy.guest);
  }

  async #beforeRemoval(ref: VolumeRef, job: string): Promise<void> {
    const { storages, syncCopies } = this.#parts;
    const copy = await syncCopies.ofVmid(ref.vmid);
    if (copy === undefined || !covers(copy, ref.volume, ref.storage)) return;
    // The storage driver refuses to remove a volume that is not a copy made by `job`.
    const [state] = (await storages.of(ref.storage)?.inspect([ref])) ?? [];
    if (state?.replicaOf === job) await this.#target.beforeRemoval(copy.guest);
  }

  /** Settles an interrupted failover to a synchronous copy, before a replication run changes its volumes. */
  async #beforeRun(vmid: number): Promise<void> {
    const { caches, syncCopies } = this.#parts;
    const copy = await syncCopies.ofVmid(vmid);
    if (copy && syncInForce(caches.guest(copy.guest))?.id !== copy.id) await this.#target.reconcile(copy.guest);
    // This needs the API server, and runs must continue without it.
    else if (copy && !copy.isStamped) await this.#target.stampSnapshots(copy.guest).catch(() => undefined);
  }

  /** Before a guest starts here, turns its synchronous copy into its disks, if it is newer than the snapshots. */
  async applyClones(guest: string): Promise<void> {
    if (this.#parts.caches.guest(guest)?.status?.synchronous) await this.#findClones();
    const clonedAs = (await this.#formerName(guest)) ?? guest;
    if (this.#cloned.has(clonedAs) || (await this.#parts.syncCopies.all()).has(clonedAs))
      await this.#target.applyClones(guest, clonedAs);
  }

  /** The name under which the guest's clones were made, if its disks have since been adopted under another. */
  async #formerName(guest: string): Promise<string | undefined> {
    const copy = await this.#parts.syncCopies.ofVmid(this.#parts.caches.guest(guest)?.status?.vmid ?? 0);
    return copy?.guest === guest ? undefined : copy?.guest;
  }

  /** Sends a snapshot to the synchronous target before the guest changes nodes, which ends synchronous replication. */
  async beforeMove(guest: string, isLive: boolean, signal: AbortSignal): Promise<void> {
    const { caches } = this.#parts;
    if (isLive && pausesWithoutTarget(caches.guest(guest) ?? guest, caches.jobs(), caches.cluster()))
      throw new QuorateError("LiveUnavailable", WOULD_WRITE_ALONE);
    await runBeforeMove(this.#parts, guest, signal);
  }

  beforeStart(guest: Guest): Promise<void> {
    return requirePolicyJob(this.#parts, guest);
  }

  pauses(guest: Guest): boolean {
    return pausesWithoutTarget(guest, this.#parts.caches.jobs(), this.#parts.caches.cluster(), "Next");
  }

  /** Reconciles synchronous replication. Call it several times a second; it is cheap if no guest uses the feature. */
  async tick(signal: AbortSignal): Promise<void> {
    try {
      await this.#tickSources(signal);
    } finally {
      await this.#tickTargets(signal);
    }
  }

  async #findClones(): Promise<void> {
    if (this.#knowsClones) return;
    const sessions = [...(await this.#mechanics.target.observe()), ...(await this.#parts.syncCopies.all()).values()];
    for (const { guest } of sessions) this.#cloned.set(guest, undefined);
    this.#knowsClones = true;
  }

  async #tickTargets(signal: AbortSignal): Promise<void> {
    const { caches, clock } = this.#parts;
    await this.#findClones();
    for (const [name, last] of caches.isAdopted() ? this.#cloned : []) {
      const { synchronous, lastNodeName } = caches.guest(name)?.status ?? {};
      const now = { record: `${synchronous?.id} ${synchronous?.state} ${lastNodeName}`, at: clock.elapsedMs() };
      if (last?.record === now.record && now.at - last.at < READ_EVERY_MS) continue;
      const check = async () =>
        (await this.#target.reconcile(name)) ? this.#cloned.set(name, now) : this.#cloned.delete(name);
      this.#start(`target ${name}`, check, signal);
    }
  }

  /** Waits for running reconciles at agent shutdown. Abort `tick`'s signal first. QEMU's replication continues. */
  async close(): Promise<void> {
    await Promise.all(this.#busy.values());
    this.#mechanics.source.close();
  }

  async #tickSources(signal: AbortSignal): Promise<void> {
    const { node, caches } = this.#parts;
    if (this.#knowsSessions && !this.#hasNews && this.#sources.size === 0) return;
    this.#hasNews = false;
    const wanted = [
      ...caches.jobs().flatMap(({ spec }) => (spec.mode === "Synchronous" ? spec.guestName : [])),
      ...caches
        .guests()
        .flatMap(({ metadata, status }) => (status?.synchronous || status?.pausesWithoutTarget ? metadata.name : [])),
    ].filter((name) => caches.guest(name)?.status?.nodeName === node);
    if (this.#knowsSessions && wanted.length + this.#sources.size === 0) return;
    // Note which guests are being reconciled, to skip them below: the session state read next may be stale for them.
    const busy = new Set(this.#busy.keys());
    const [sessions, held] = await Promise.all([this.#mechanics.source.observe(), this.#mechanics.source.held()]);
    this.#knowsSessions = true;
    const names = new Set([...wanted, ...held, ...sessions.map(({ guest }) => guest)]);
    for (const name of new Set([...names, ...this.#sources.keys()])) {
      this.#sources.get(name)?.applyJob();
      if (busy.has(`source ${name}`)) continue;
      const source = this.#sources.getOrInsertComputed(name, () => new Source(this.#parts, this.#mechanics, name));
      const session = sessions.find(({ guest }) => guest === name);
      this.#start(`source ${name}`, () => source.reconcile(session, held.includes(name), signal), signal);
      if (!names.has(name) && !source.mayBeStamped) this.#sources.delete(name);
    }
  }

  #start(key: string, work: () => Promise<unknown>, signal: AbortSignal): void {
    const { clock, log } = this.#parts;
    if (this.#busy.has(key)) return;
    const failed = (error: unknown) => {
      if (error instanceof ConflictError) return 0;
      log.warn({ reason: classify(error).reason }, `synchronous ${key}: ${classify(error).message}`);
      return AFTER_ERROR_MS;
    };
    const done = work()
      .then(() => 0, failed)
      .then((ms) => (ms > 0 ? clock.sleep(ms, signal).catch(() => {}) : undefined))
      .finally(() => this.#busy.delete(key));
    this.#busy.set(key, done);
  }
}
