import { isDeepStrictEqual } from "node:util";
import {
  BEAT_ANNOTATION,
  type Guest,
  isBehindLedger,
  LEDGER_ANNOTATION,
  type LedgerEntry,
  MIRROR_ENDED_ANNOTATION,
  missingRun,
  RELEASE_ANNOTATIONS,
  RENEWALS_ANNOTATION,
  releaseName,
  releasesOf,
  uidsOf,
} from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { Lease } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { NodeContext } from "../../context.ts";
import { sharedCall } from "../../runtime/index.ts";
import { published, withMirror, withRun } from "./entries.ts";
import { readLedger, type StoredLedger, writeLedger } from "./file.ts";

interface LedgerOptions extends Pick<NodeContext, "namespace" | "host" | "clock" | "log"> {
  readonly caches: Pick<NodeCaches, "guests">;
}

type Verification = Pick<StoredLedger, "verifiedBootId" | "absent">;

/** While nothing changes, the count of renewals is stored this often. */
const IDLE_MS = 60_000;
/** How many entries of deleted Guests are kept, because an etcd restore can bring those Guests back. */
const MOST_DELETED = 1_000;
/** Size limit of the ledger annotation; an object may have 256 KiB. Omitted entries follow as Guests are repaired. */
const LONGEST_ANNOTATION = 100_000;

/**
 * This host's memory of the Guests of all nodes, and of its own Lease. The file is written in the background, so a slow
 * or full disk delays no start and no renewal.
 */
export class Ledger {
  readonly #options: LedgerOptions;
  #header: Omit<StoredLedger, "guests"> = { renewals: 0 };
  readonly #entries = new Map<string, LedgerEntry>();
  /** By uid: the last revision of each Guest that was merged into the ledger. */
  #guests = new Map<string, Guest>();
  #list: readonly Guest[] | undefined;
  #published: string | undefined;
  #isChanged = false;
  /** The renewal count that triggers another save. Only a count from after a change reveals every older backup. */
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
      // Assume the worst: each annotation that releases a guest from its mirror is used up, and any host ran alone.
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
    this.#header = { ...this.#header, verifiedBootId, absent };
    this.#changed();
  }

  /** The annotations for the next Lease write: the renewal count, and the entries that are ahead of their Guests. */
  annotations(): Record<string, string> {
    this.#enterGuests();
    const ahead = (guest: Guest) =>
      this.#entriesOf(guest).flatMap((entry) => (isBehindLedger(guest, [entry]) ? published(entry, guest) : []));
    this.#published ??= format([...this.#guests.values()].flatMap(ahead));
    return { [RENEWALS_ANNOTATION]: `${this.#header.renewals + 1}`, [LEDGER_ANNOTATION]: this.#published };
  }

  /** Records the renewal count of this node's freshly read or written Lease. @returns whether the count went back */
  observeLease({ metadata: { annotations = {} } }: Lease): boolean {
    const renewals = Number(/^\d{1,15}$/.exec(annotations[RENEWALS_ANNOTATION] ?? "")?.[0] ?? 0);
    if (renewals < this.#header.renewals) return BEAT_ANNOTATION in annotations;
    this.#header = { ...this.#header, renewals };
    return false;
  }

  /** Whether the guest has had a later run than its status shows. */
  knowsLaterRun(guest: Guest): boolean {
    return missingRun(guest, this.#entriesOf(guest)) !== undefined;
  }

  /** Whether the Guest lacks a run or a mirror that this host knows. */
  isAheadOf(guest: Guest): boolean {
    return isBehindLedger(guest, this.#entriesOf(guest));
  }

  withoutSpentReleases(guest: Guest): Guest {
    const annotations = { ...guest.metadata.annotations };
    for (const { key } of RELEASE_ANNOTATIONS) {
      const value = annotations[key];
      if (value === undefined) continue;
      // The mirror-ended annotation contains the mirror's id, so it is matched in the entries of all uids.
      const entries = key === MIRROR_ENDED_ANNOTATION ? [...this.#entries.values()] : this.#entriesOf(guest);
      if (entries.some(({ spent }) => spent?.includes(releaseName(key, value)))) delete annotations[key];
    }
    return { ...guest, metadata: { ...guest.metadata, annotations } };
  }

  #entriesOf(guest: Guest): LedgerEntry[] {
    return uidsOf(guest).flatMap((uid) => this.#entries.get(uid ?? "") ?? []);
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
      // A guest without volumes has no runs, so only the count of renewals exposes a backup from before its move.
      if (before.get(uid)?.status?.nodeName !== guest.status?.nodeName) this.#changed();
      this.#enter(withRun(this.#entries.get(uid) ?? { uid }, guest));
      for (const entry of this.#entriesOf(guest)) this.#enter(withMirror(entry, guest));
    }
  }

  #enter(entry: LedgerEntry): void {
    if (isDeepStrictEqual(entry, this.#entries.get(entry.uid))) return;
    this.#entries.delete(entry.uid);
    this.#entries.set(entry.uid, entry);
    this.#changed();
  }

  #changed(): void {
    this.#isChanged = true;
    // Add two, because the next renewal may already be in flight.
    this.#countToStore = this.#header.renewals + 2;
  }
}

function format(entries: readonly LedgerEntry[]): string {
  const text = JSON.stringify(entries);
  return text.length <= LONGEST_ANNOTATION ? text : format(entries.slice(0, Math.floor(entries.length / 2)));
}
