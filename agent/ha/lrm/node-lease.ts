import {
  BEAT_ANNOTATION,
  CRM_HOLDER,
  formatBeat,
  GUESTS_ANNOTATION,
  nodeLeaseName,
  parseBeat,
  parseVacated,
  STORE_WENT_BACK_ANNOTATION,
  VACATED_ANNOTATION,
} from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import {
  ConflictError,
  createLease,
  type KubeApi,
  LEASES,
  type Lease,
  leaseEpoch,
  leaseHolder,
  releaseLease,
  renewLease,
  rfc3339,
  takeLease,
} from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import type { Ledger } from "../ledger/index.ts";
import { judgeLease, type LeaseHistory, type LeaseSeen, type LeaseVerdict } from "./step/index.ts";

/** The content of a heartbeat: the membership of this host's corosync, and the mode of the LRM. */
export interface Beat {
  /** Called right before the write, so that the ages in the report are right at that moment. */
  readonly annotations: () => Record<string, string>;
  /**
   * Send the beat only while nobody holds the Lease. A host without quorum must not renew a Lease that it (or its
   * earlier boot) holds: the others must be able to prove that it is gone. A host that has not joined yet holds none,
   * and may report.
   */
  readonly onlyIfFree?: boolean;
  /** The guests that cannot start on this host without its agent; see `VACATED_ANNOTATION`. */
  readonly vacated?: readonly string[] | undefined;
}

export interface NodeLeaseOptions extends Pick<NodeContext, "node" | "namespace" | "clock"> {
  readonly client: Pick<KubeApi, "get" | "create" | "replace">;
  /** Identifies this boot of the host as the holder. A restarted agent is the same holder, a rebooted host is not. */
  readonly bootId: string;
  readonly leaseSeconds: number;
  /**
   * For this long after a renewal was sent, a deleted Lease is recreated with the same epoch. It is the longest Lease
   * duration of any node, which is safe because the CRM takes an armed host's Lease only after its reset.
   */
  readonly renewalGoodMs: () => number;
  /** The host's persistent record, which reveals an etcd restore even after a reboot. */
  readonly ledger: Pick<Ledger, "annotations" | "observeLease" | "setVerification">;
  /** Stores this boot's Lease history on the host. */
  readonly file: {
    read(bootId: string): Promise<LeaseHistory | undefined>;
    write(bootId: string, past: LeaseHistory): Promise<void>;
  };
}

/** The state of the node's Lease, as this agent last read or wrote it. */
export interface LeaseObservation {
  readonly holder: "self" | "crm" | "other" | "none" | "missing";
  readonly epoch: number;
  /** How the Lease compares with what this boot remembers. */
  readonly word: LeaseVerdict;
  /** Set if this boot has lost the Lease permanently: the reason. */
  readonly lost?: string;
  /** When this agent detected an etcd restore (RFC 3339). */
  readonly wentBackSince?: string;
  /** `elapsedMs` just before the last successful write of this agent was sent. */
  readonly renewedAt?: number;
  /** `elapsedMs` just before the last successful read or write was sent. */
  readonly readAt?: number;
}

/**
 * The agent's side of the node's Lease, which is a heartbeat with a membership report and, while held, a lock. A
 * heartbeat never changes the holder. Writes are serialized, and each is a compare-and-swap.
 *
 * The Lease counts as acquired only once its epoch is stored on the host. From that history, even a restarted agent
 * detects that its boot was fenced, or that etcd was restored.
 */
export class NodeLease {
  readonly #options: NodeLeaseOptions;
  readonly #holder: string;
  #lease: Lease | undefined;
  #renewedAt: number | undefined;
  #readAt: number | undefined;
  /** This boot held the Lease when it last existed. */
  #held = false;
  #past: LeaseHistory | undefined;
  #isPastRead = false;
  #wentBackSince: string | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: NodeLeaseOptions) {
    this.#options = options;
    this.#holder = `${options.node}/${options.bootId}`;
  }

  get observation(): LeaseObservation {
    const lease = this.#lease;
    const seen = {
      ...(this.#renewedAt === undefined ? {} : { renewedAt: this.#renewedAt }),
      ...(this.#readAt === undefined ? {} : { readAt: this.#readAt }),
    };
    const past = {
      ...(this.#past?.lost === undefined ? {} : { lost: this.#past.lost }),
      ...(this.#wentBackSince === undefined ? {} : { wentBackSince: this.#wentBackSince }),
    };
    const word = judgeLease(this.#past, this.#facts(lease));
    if (lease === undefined) return { holder: "missing", epoch: 0, word, ...past, ...seen };
    const { holder } = this.#facts(lease);
    const epoch = leaseEpoch(lease);
    // The Lease counts as held only when the host has stored it.
    const isKept = holder !== "self" || epoch === this.#past?.epoch;
    return { holder: holder === "earlier" || !isKept ? "none" : holder, epoch, word, ...past, ...seen };
  }

  /** Whether this boot holds the Lease under the epoch that it acquired, with no etcd restore pending. */
  get isHeld(): boolean {
    const { holder, word, lost, wentBackSince } = this.observation;
    return holder === "self" && word === "known" && lost === undefined && wentBackSince === undefined;
  }

  /** Whether the Lease has `VACATED_ANNOTATION`, or has not been read yet. */
  get mayBeVacated(): boolean {
    return this.#readAt === undefined || parseVacated(this.#lease?.metadata.annotations) !== undefined;
  }

  /** The holder and the lowest epoch and beat that a read of the Lease must show, if it is as this agent left it. */
  get own(): { holder: string; epoch: number; bootId: string; beat: number } {
    const { epoch = 0, beat = 0 } = this.#past ?? {};
    return { holder: this.#holder, epoch, bootId: this.#options.bootId, beat };
  }

  /**
   * Writes a heartbeat with the report. Creates a missing Lease without a holder. If somebody deleted it while this
   * agent held it, it is held as before (see `renewalGoodMs`). A Lease that the CRM holds is only read. The CRM gives
   * it back itself.
   */
  beat(beat: Beat, signal?: AbortSignal): Promise<void> {
    return this.#write(async (lease, call) => {
      if (lease === undefined) {
        const { lost } = this.#past ?? {};
        if (this.#held && this.#isRenewalFresh() && lost === undefined)
          return createLease(this.#options.client, this.#key, this.#claim(beat, this.#past?.epoch), call);
        const created = await createLease(this.#options.client, this.#key, this.#claim(beat, this.#nextEpoch), call);
        return releaseLease(this.#options.client, created, call);
      }
      const name = leaseHolder(lease);
      if (name === CRM_HOLDER || (beat.onlyIfFree === true && name !== "")) return lease;
      if (name !== "" && name !== this.#holder && !this.#isEarlierBoot(name)) {
        throw new QuorateError(
          "LeaseHeldByStranger",
          `Lease "${this.#key.name}" is held by "${name}", which is not this host: two hosts must not have one name; stop the agent on one of them`,
        );
      }
      // A rebooted host keeps its vacated annotation until it has quorum, because its agent may fail before then.
      const stays = beat.onlyIfFree === true ? parseVacated(lease.metadata.annotations) : undefined;
      return renewLease(this.#options.client, lease, { annotations: this.#annotationsFor(beat, stays) }, call);
    }, signal);
  }

  /**
   * Makes this boot the holder, with a new epoch, if the Lease is free or held by an earlier boot of this host. Refuses
   * if this boot has lost it permanently, during an etcd restore, or if it was taken while guests may still run here.
   * @returns whether the Lease is held
   */
  async acquire(beat: Beat & { readonly guestsMayRun: boolean }, signal?: AbortSignal): Promise<boolean> {
    await this.#write(async (lease, call) => {
      const { word, lost } = this.observation;
      if (lost !== undefined || this.#wentBackSince !== undefined || (word === "taken" && beat.guestsMayRun))
        return lease;
      if (lease === undefined)
        return createLease(this.#options.client, this.#key, this.#claim(beat, this.#nextEpoch), call);
      const name = leaseHolder(lease);
      if (name === this.#holder)
        return renewLease(this.#options.client, lease, { annotations: this.#annotationsFor(beat) }, call);
      if (name !== "" && !this.#isEarlierBoot(name)) return lease;
      return takeLease(this.#options.client, lease, this.#claim(beat, this.#nextEpoch), call);
    }, signal);
    return this.isHeld;
  }

  /**
   * Reacquires the Lease after an etcd restore, with an epoch above any that this boot has seen. Does nothing while the
   * CRM holds the Lease, or if this boot has lost it permanently.
   * @returns whether the Lease is held
   */
  async resume(beat: Beat, signal?: AbortSignal): Promise<boolean> {
    if (this.#wentBackSince === undefined) return false;
    await this.#write(async (lease, call) => {
      if (this.#past?.lost !== undefined) return lease;
      const claim = this.#claim(beat, this.#nextEpoch);
      const { [STORE_WENT_BACK_ANNOTATION]: _since, ...annotations } = claim.annotations;
      if (lease === undefined) return createLease(this.#options.client, this.#key, { ...claim, annotations }, call);
      const name = leaseHolder(lease);
      if (name !== "" && name !== this.#holder && !this.#isEarlierBoot(name)) return lease;
      const { [STORE_WENT_BACK_ANNOTATION]: _noted, ...kept } = lease.metadata.annotations ?? {};
      const cleared = { ...lease, metadata: { ...lease.metadata, annotations: kept } };
      return takeLease(this.#options.client, cleared, { ...claim, annotations }, call);
    }, signal);
    if (this.observation.holder !== "self" || this.observation.word !== "known") return false;
    this.#wentBackSince = undefined;
    return true;
  }

  /**
   * Records that this boot may never hold the Lease again, because it was taken while guests may have run here.
   * @throws if the record cannot be written
   */
  async lose(why: string): Promise<void> {
    await this.#exclusive(async () => {
      await this.#readPast();
      if (this.#past?.lost !== undefined) return;
      await this.#keep({ epoch: 0, beat: 0, ...this.#past, lost: why });
    });
  }

  /** Releases the Lease as a lock. It remains as a heartbeat. Does nothing when it is not held here. */
  release(beat: Beat, signal?: AbortSignal): Promise<void> {
    return this.#write(async (lease, call) => {
      if (lease === undefined || leaseHolder(lease) !== this.#holder) return lease;
      // Release and report in one write: a second write would conflict with the CRM, which takes a free Lease at once.
      return releaseLease(this.#options.client, lease, call, this.#annotationsFor(beat));
    }, signal);
  }

  /** Reads who holds the Lease. Writes nothing. */
  async read(signal?: AbortSignal): Promise<void> {
    await this.#exclusive(async () => {
      await this.#readPast();
      await this.#get(signal);
    });
  }

  async #get(signal: AbortSignal | undefined): Promise<void> {
    const sentAt = this.#options.clock.elapsedMs();
    this.#saw(await this.#options.client.get(LEASES, this.#key, signal === undefined ? {} : { signal }), sentAt);
  }

  #saw(lease: Lease | undefined, sentAt: number): void {
    this.#lease = lease;
    this.#readAt = sentAt;
    if (lease !== undefined) this.#held = leaseHolder(lease) === this.#holder;
    // The Lease records a detected etcd restore, so that a restarted agent keeps waiting.
    const noted = lease?.metadata.annotations?.[STORE_WENT_BACK_ANNOTATION];
    if (noted !== undefined) this.#wentBackSince ??= noted;
    const { ledger, clock } = this.#options;
    const isBehindLedger = lease !== undefined && ledger.observeLease(lease);
    if (isBehindLedger || judgeLease(this.#past, this.#facts(lease)) === "wentBack")
      this.#wentBackSince ??= rfc3339(clock.wallMs());
    if (this.#wentBackSince !== undefined) ledger.setVerification(undefined, []);
  }

  #facts(lease: Lease): LeaseSeen;
  #facts(lease: Lease | undefined): LeaseSeen | undefined;
  #facts(lease: Lease | undefined): LeaseSeen | undefined {
    if (lease === undefined) return undefined;
    const name = leaseHolder(lease);
    const isEarlier = this.#isEarlierBoot(name);
    const other = name === "" ? "none" : isEarlier ? "earlier" : "other";
    const holder = name === this.#holder ? "self" : name === CRM_HOLDER ? "crm" : other;
    const beat = parseBeat(lease.metadata.annotations?.[BEAT_ANNOTATION]);
    const own = beat?.bootId === this.#options.bootId ? { beat: beat.milliseconds } : {};
    return { holder, epoch: leaseEpoch(lease), ...own };
  }

  /** The annotations that every write contains. */
  #annotationsFor(beat: Beat, staysVacated?: readonly string[]): Record<string, string> {
    const { bootId, clock } = this.#options;
    const now = formatBeat({ bootId, milliseconds: clock.elapsedMs() });
    const annotations = beat.annotations();
    const vacated = annotations[GUESTS_ANNOTATION] === "{}" && (beat.vacated ?? staysVacated);
    return {
      ...annotations,
      ...this.#options.ledger.annotations(),
      [BEAT_ANNOTATION]: now,
      ...(vacated && { [VACATED_ANNOTATION]: [now, ...vacated].join(" ") }),
      ...(this.#wentBackSince === undefined ? {} : { [STORE_WENT_BACK_ANNOTATION]: this.#wentBackSince }),
    };
  }

  #claim(beat: Beat, epoch: number | undefined) {
    return {
      holder: this.#holder,
      durationSeconds: this.#options.leaseSeconds,
      annotations: this.#annotationsFor(beat),
      ...(epoch === undefined ? {} : { epoch }),
    };
  }

  /** An epoch above all that this boot has held. */
  get #nextEpoch(): number {
    return (this.#past?.epoch ?? 0) + 1;
  }

  async #readPast(): Promise<void> {
    if (this.#isPastRead) return;
    this.#past = await this.#options.file.read(this.#options.bootId);
    this.#isPastRead = true;
  }

  async #keep(past: LeaseHistory): Promise<void> {
    await this.#options.file.write(this.#options.bootId, past);
    this.#past = past;
  }

  /** Remembers an accepted write. The epoch is remembered only when this boot holds the Lease. */
  async #wrote(before: Lease | undefined, after: Lease): Promise<void> {
    const { epoch: known = 0, beat: last = 0, lost } = this.#past ?? {};
    const isOurs = before === undefined || leaseHolder(after) === this.#holder;
    const epoch = isOurs ? Math.max(known, leaseEpoch(after)) : known;
    const beat = Math.max(last, this.#facts(after).beat ?? 0);
    if (this.#past === undefined && !isOurs) return;
    const past = { epoch, beat, ...(lost === undefined ? {} : { lost }) };
    // If the host cannot store a beat, it is enough to remember it here. An acquired Lease must be stored on the host.
    if (epoch === known && this.#past !== undefined) this.#past = past;
    await this.#keep(past);
  }

  #isRenewalFresh(): boolean {
    const { clock, renewalGoodMs } = this.#options;
    return this.#renewedAt !== undefined && clock.elapsedMs() - this.#renewedAt <= renewalGoodMs();
  }

  get #key(): { namespace: string; name: string } {
    return { namespace: this.#options.namespace, name: nodeLeaseName(this.#options.node) };
  }

  #isEarlierBoot(holder: string): boolean {
    return holder.startsWith(`${this.#options.node}/`) && holder !== this.#holder;
  }

  async #write(
    change: (lease: Lease | undefined, call: { clock: Clock; signal?: AbortSignal }) => Promise<Lease | undefined>,
    signal?: AbortSignal,
  ): Promise<void> {
    const call = { clock: this.#options.clock, ...(signal === undefined ? {} : { signal }) };
    await this.#exclusive(async () => {
      await this.#readPast();
      // Retry conflicts: the CRM, or a write whose response was lost, may have changed the Lease.
      for (let attempt = 1; ; attempt += 1) {
        const sentAt = this.#options.clock.elapsedMs();
        try {
          if (this.#lease === undefined || leaseHolder(this.#lease) === CRM_HOLDER) await this.#get(signal);
          const before = this.#lease;
          const after = await change(before, call);
          if (after === before || after === undefined) return;
          const kept = this.#wrote(before, after);
          this.#saw(after, sentAt);
          this.#renewedAt = sentAt;
          await kept;
          return;
        } catch (error) {
          const outdated = error instanceof ConflictError || classify(error).reason === "NotFound";
          if (!outdated || attempt === 3) throw error;
          await this.#get(signal);
        }
      }
    });
  }

  async #exclusive(work: () => Promise<void>): Promise<void> {
    const turn = this.#queue.then(work, work);
    this.#queue = turn.catch(() => undefined);
    await turn;
  }
}
