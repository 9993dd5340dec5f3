import { isDeepStrictEqual } from "node:util";
import {
  BEAT_ANNOTATION,
  disputeOf,
  findCondition,
  type Guest,
  type GuestMirror,
  guardedIn,
  isBehindLedger,
  LEDGER_ANNOTATION,
  type LedgerEntry,
  MIRROR_ENDED_ANNOTATION,
  RELEASE_ANNOTATIONS,
  RENEWALS_ANNOTATION,
  releaseName,
  releasesOf,
  STORE_WENT_BACK,
  uidsOf,
} from "../../crds/index.ts";
import { classify } from "../../lib/errors.ts";
import type { Lease } from "../../lib/kube/index.ts";
import type { NodeCaches } from "../caches.ts";
import type { NodeContext } from "../context.ts";
import { sharedCall } from "../runtime/index.ts";
import { erasedPromotions, published, withMirror, withRun, withSuccessor } from "./entries.ts";
import { readLedger, type StoredLedger, writeLedger } from "./file.ts";

interface LedgerOptions extends Pick<NodeContext, "namespace" | "host" | "clock" | "log"> {
  readonly caches: Pick<NodeCaches, "cluster" | "guests" | "resources">;
}

type Verification = Pick<StoredLedger, "verifiedBootId" | "absent">;

/** How often the Lease's renewal count is saved to disk while nothing else changes. */
const IDLE_MS = 60_000;
/** How many entries of deleted Guests are kept, because an etcd restore can bring those Guests back. */
const MOST_DELETED = 1_000;
/**
 * Size limit of the Lease annotation that lists Guests outdated by an etcd restore; Kubernetes allows 256 KiB. Entries
 * that do not fit are published once the controllers have corrected the first ones.
 */
const LONGEST_ANNOTATION = 100_000;

/**
 * Detects etcd restores, by comparing the Guests and this node's Lease with their last known state in a host file. The
 * file is written in the background, so a slow or full disk delays no guest start and no Lease renewal.
 */
export class Ledger {
  readonly #options: LedgerOptions;
  #header: Omit<StoredLedger, "guests"> = { renewals: 0 };
  readonly #entries = new Map<string, LedgerEntry>();
  /** By uid: the last revision of each Guest that was merged into the ledger. */
  #guests = new Map<string, Guest>();
  #list: readonly Guest[] | undefined;
  readonly #mirrors = new Map<string, GuestMirror>();
  #guarded: ReadonlySet<string> = new Set();
  #published: LedgerEntry[] | undefined;
  #isChanged = false;
  /**
   * The Lease renewal count at which to save the ledger again. It is higher than in any etcd backup that predates the
   * ledger's last change, so restoring such a backup shows as a drop below the saved count.
   */
  #countToStore = 0;
  #saved = { renewals: 0, at: -Infinity };

  constructor(options: LedgerOptions) {
    this.#options = options;
  }

  /** Reads the ledger file. Call it first, once the caches are filled. */
  async load(): Promise<void> {
    const { host, namespace, caches, log } = this.#options;
    const { guests, ...header } = await readLedger(host, namespace).catch((error: unknown): StoredLedger => {
      log.error(`cannot read the ledger: ${classify(error).message}`);
      // The ledger is unreadable, so assume the worst: every single-use annotation on a Guest was already used, and any
      // other host may have run guests while this one was off.
      const entries = caches.guests().map((guest) => ({ uid: guest.metadata.uid ?? "", spent: releasesOf(guest) }));
      return { renewals: 0, absent: [], guests: entries };
    });
    this.#header = header;
    for (const entry of guests) this.#entries.set(entry.uid, entry);
  }

  /** Merges the cached Guests into the ledger, and writes the file when due. */
  readonly save = sharedCall(async (): Promise<void> => {
    const { host, namespace, clock } = this.#options;
    this.#enterGuests();
    this.#enterGuards();
    const { renewals } = this.#header;
    const hasCount = this.#saved.renewals < this.#countToStore && renewals >= this.#countToStore;
    const isOld = renewals > this.#saved.renewals && clock.elapsedMs() - this.#saved.at >= IDLE_MS;
    if (!this.#isChanged && !hasCount && !isOld) return;
    this.#isChanged = false;
    const deleted = [...this.#entries.keys()].filter((uid) => !this.#guests.has(uid));
    for (const uid of deleted.slice(0, -MOST_DELETED)) this.#entries.delete(uid);
    try {
      await writeLedger(host, namespace, { ...this.#header, guests: [...this.#entries.values()] });
      this.#saved = { renewals, at: clock.elapsedMs() };
    } catch (error) {
      this.#isChanged = true;
      throw error;
    }
  });

  get verification(): Verification {
    return { verifiedBootId: this.#header.verifiedBootId, absent: this.#header.absent };
  }

  setVerification(verifiedBootId: string | undefined, absent: readonly string[]): void {
    if (isDeepStrictEqual(this.verification, { verifiedBootId, absent })) return;
    const activeBootId = verifiedBootId ?? this.#header.verifiedBootId ?? this.#header.activeBootId;
    this.#header = { ...this.#header, verifiedBootId, activeBootId, absent };
    this.recordChange();
  }

  /** Whether the host has rebooted since it last ruled out an etcd restore. Its disks may then be outdated. */
  isNewBoot(bootId: string): boolean {
    const { verifiedBootId, activeBootId } = this.#header;
    return (verifiedBootId ?? activeBootId ?? bootId) !== bootId;
  }

  /** Lease annotations: the next renewal count, and the ledger entries that are newer than their objects. */
  annotations(): Record<string, string> {
    const claims = this.#claims();
    const wasRestored = findCondition(this.#options.caches.cluster(), STORE_WENT_BACK) !== undefined;
    const promotions = wasRestored ? erasedPromotions(this.#entries.values(), this.#mirrors.values()) : [];
    const entries = format([...claims, ...promotions]);
    return { [RENEWALS_ANNOTATION]: `${this.#header.renewals + 1}`, [LEDGER_ANNOTATION]: entries };
  }

  /** Whether any cached Guest lacks a run or a mirror that this host remembers. */
  get isAhead(): boolean {
    return this.#claims().length > 0;
  }

  #claims(): LedgerEntry[] {
    this.#enterGuests();
    const ahead = (guest: Guest) =>
      this.#entriesOf(guest).flatMap((entry) => (isBehindLedger(guest, [entry]) ? published(entry, guest) : []));
    this.#published ??= [...this.#guests.values()].flatMap(ahead);
    return this.#published;
  }

  /** Records the renewal count of this node's freshly read or written Lease. @returns whether the count went back */
  observeLease(lease: Lease): boolean {
    this.#header = { ...this.#header, renewals: Math.max(this.#header.renewals, renewalsOf(lease)) };
    return isBehind(lease, this.#header.renewals);
  }

  /** Whether the renewal count of this node's Lease went back. `read` may run concurrently with a renewal. */
  async isLeaseRestored(read: () => Promise<Lease | undefined>): Promise<boolean> {
    const { renewals } = this.#header;
    const lease = await read();
    return lease !== undefined && isBehind(lease, renewals);
  }

  /** Whether this host remembers a later guest run than the Guest's status shows, as after an etcd restore. */
  knowsLaterRun(guest: Guest): boolean {
    return disputeOf(guest, this.#entriesOf(guest)) !== undefined;
  }

  /** Whether this host remembers a guest run or a mirror that the Guest object lacks, as after an etcd restore. */
  isAheadOf(guest: Guest): boolean {
    return isBehindLedger(guest, this.#entriesOf(guest));
  }

  /** The id of the mirror of the Guest with this uid, even if that Guest is deleted or an etcd restore erased it. */
  mirrorIdOf(uid: string | undefined): string | undefined {
    return this.#entries.get(uid ?? "")?.mirrorId;
  }

  /** The highest run number of any Guest of this mirror, including the Guests that are gone. */
  lastRunOfMirror(id: string): number {
    return Math.max(0, ...this.#entriesOfMirror(id).map(({ run }) => run?.number ?? 0));
  }

  /** Records that this site is the Guest's active primary in this mirror epoch. */
  recordPrimary({ metadata }: Guest, primaryEpoch: number): void {
    this.#enterGuests();
    const entry = this.#entries.get(metadata.uid ?? "");
    if (entry !== undefined && primaryEpoch > (entry.primaryEpoch ?? 0)) this.#enter({ ...entry, primaryEpoch });
  }

  /** Call on each change of a GuestMirror. @param mirror undefined once the object is gone */
  observeMirror(key: string, mirror: GuestMirror | undefined): void {
    if (mirror === undefined) return void this.#mirrors.delete(key);
    // `contactRequest` changes when an unplanned Promotion ends. An etcd restore that revives one must be detected.
    if (mirror.status?.contactRequest !== this.#mirrors.get(key)?.status?.contactRequest) this.recordChange();
    this.#mirrors.set(key, mirror);
    const isMirrorDeleted = mirror.metadata.deletionTimestamp !== undefined;
    for (const entry of this.#entriesOfMirror(mirror.spec.id))
      if (isMirrorDeleted !== (entry.isMirrorDeleted ?? false)) this.#enter({ ...entry, isMirrorDeleted });
  }

  isMirrorDeleted(id: string): boolean {
    return this.#entriesOfMirror(id).some(({ isMirrorDeleted }) => isMirrorDeleted);
  }

  /** By mirror id: the last epoch in which this site was the active primary. @param others other hosts' entries */
  primaryEpochs(others: readonly LedgerEntry[] = []): Map<string, number> {
    const epochs = new Map<string, number>();
    for (const { mirrorId, primaryEpoch = 0 } of [...this.#entries.values(), ...others])
      if (mirrorId !== undefined && primaryEpoch > (epochs.get(mirrorId) ?? 0)) epochs.set(mirrorId, primaryEpoch);
    return epochs;
  }

  withoutSpentReleases(guest: Guest): Guest {
    const annotations = { ...guest.metadata.annotations };
    for (const { key } of RELEASE_ANNOTATIONS) {
      const value = annotations[key];
      if (value === undefined) continue;
      // Each value of the `mirror-ended` annotation works only once, so check whether any Guest has used it.
      const entries = key === MIRROR_ENDED_ANNOTATION ? [...this.#entries.values()] : this.#entriesOf(guest);
      if (entries.some(({ spent }) => spent?.includes(releaseName(key, value)))) delete annotations[key];
    }
    return { ...guest, metadata: { ...guest.metadata, annotations } };
  }

  #entriesOf(guest: Guest): LedgerEntry[] {
    return uidsOf(guest).flatMap((uid) => this.#entries.get(uid ?? "") ?? []);
  }

  /** The UIDs of all earlier Guests with these disks. `status.adoptedFrom` may list only the last of several. */
  #predecessorsOf({ status: { adoptedFrom = [] } = {} }: Guest): string[] {
    if (adoptedFrom.length === 0) return [];
    const precedes = ({ successors = [] }: LedgerEntry) => successors.some(({ uid }) => adoptedFrom.includes(uid));
    return [...adoptedFrom, ...[...this.#entries.values()].filter(precedes).map(({ uid }) => uid)];
  }

  #entriesOfMirror(id: string): LedgerEntry[] {
    return [...this.#entries.values()].filter(({ mirrorId }) => mirrorId === id);
  }

  #enterGuests(): void {
    const list = this.#options.caches.guests();
    if (list === this.#list) return;
    const before = this.#guests;
    this.#list = list;
    this.#guests = new Map(list.map((guest) => [guest.metadata.uid ?? "", guest]));
    this.#published = undefined;
    for (const [uid, guest] of this.#guests) {
      if (before.get(uid) === guest) continue;
      // Save the ledger whenever a guest moves, so that an etcd restore that undoes the move is detected. Run numbers
      // do not suffice for that: a guest without volumes has none.
      if (before.get(uid)?.status?.nodeName !== guest.status?.nodeName) this.recordChange();
      for (const each of [uid, ...this.#predecessorsOf(guest)])
        this.#enter(withSuccessor(withRun(this.#entries.get(each) ?? { uid: each }, guest), guest));
      for (const entry of this.#entriesOf(guest)) this.#enter(withMirror(entry, guest));
    }
  }

  /** An undetected etcd restore would let a timeout move a guest whose watchdog has been closed since the backup. */
  #enterGuards(): void {
    const guarded = guardedIn(this.#options.caches.resources());
    if (guarded !== this.#guarded && [...this.#guarded].some((name) => !guarded.has(name))) this.recordChange();
    this.#guarded = guarded;
  }

  #enter(entry: LedgerEntry): void {
    if (isDeepStrictEqual(entry, this.#entries.get(entry.uid))) return;
    this.#entries.delete(entry.uid);
    this.#entries.set(entry.uid, entry);
    this.recordChange();
  }

  /** Has the ledger saved soon, so that a restore of any earlier etcd backup is detected. */
  recordChange(): void {
    this.#isChanged = true;
    // An etcd restore is detected when the Lease's renewal count falls below the saved one. So save the count of a
    // renewal sent after this ledger change: the second from now, as the first may already be in flight.
    this.#countToStore = this.#header.renewals + 2;
  }
}

function renewalsOf({ metadata }: Lease): number {
  return Number(/^\d{1,15}$/.exec(metadata.annotations?.[RENEWALS_ANNOTATION] ?? "")?.[0] ?? 0);
}

function isBehind(lease: Lease, renewals: number): boolean {
  return renewalsOf(lease) < renewals && BEAT_ANNOTATION in (lease.metadata.annotations ?? {});
}

function format(entries: readonly LedgerEntry[]): string {
  const text = JSON.stringify(entries);
  return text.length <= LONGEST_ANNOTATION ? text : format(entries.slice(0, Math.floor(entries.length / 2)));
}
