/** The stored form of the ledger. */
import { type LedgerEntry, releaseName } from "../../crds/index.ts";
import type { Host } from "../host/index.ts";
import { count, list, longText, optional, PATHS, record, StateFile, text } from "../runtime/index.ts";

export interface StoredLedger {
  /** See `RENEWALS_ANNOTATION`. */
  readonly renewals: number;
  /** The boot in which enough hosts have verified the objects. */
  readonly verifiedBootId?: string | undefined;
  /** The nodes that were no members when this host last had quorum. Unset until its first verification. */
  readonly absent?: readonly string[] | undefined;
  /** The least recently changed first. */
  readonly guests: readonly LedgerEntry[];
}

const ON_DAMAGE = { remedy: "It is rebuilt from the objects" };
const MOVED = record({ name: text, storageName: text, moveCount: count, movedInRun: count });
const ENTRY = record({
  uid: text,
  run: optional(record({ number: count, nodeName: text, moved: optional(list(MOVED)) })),
  mirrorId: optional(text),
  releases: optional(list(text)),
  spent: optional(list(text)),
});
const LEDGER = new StateFile<StoredLedger>(
  record({ renewals: count, verifiedBootId: optional(text), absent: optional(list(text)), guests: list(ENTRY) }),
  ON_DAMAGE,
);

/** The file of release 0.2.0, from which a first ledger begins. */
export const SPENT_RELEASES = new StateFile<{
  releases: readonly { uid: string; key: string; value: string; isSpent?: true }[];
}>(record({ releases: list(record({ uid: text, key: text, value: longText(256 * 1024) })) }), ON_DAMAGE);

/** @throws QuorateError StateFileDamaged, or an I/O error */
export async function readLedger(host: Host, namespace: string): Promise<StoredLedger> {
  const stored = await LEDGER.read(host, pathOf(namespace));
  if (stored !== undefined) return stored;
  const { releases = [] } = (await SPENT_RELEASES.read(host, `${PATHS.mirrored}/${namespace}.releases.json`)) ?? {};
  const guests = [...Map.groupBy(releases, ({ uid }) => uid)].map(([uid, all]) => ({
    uid,
    releases: all.flatMap(({ key, value, isSpent }) => (isSpent ? [] : releaseName(key, value))),
    spent: all.flatMap(({ key, value, isSpent }) => (isSpent ? releaseName(key, value) : [])),
  }));
  return { renewals: 0, guests };
}

export async function writeLedger(host: Host, namespace: string, ledger: StoredLedger): Promise<void> {
  await host.folders.make(PATHS.ledger, 0o700);
  await LEDGER.write(host, pathOf(namespace), ledger);
}

function pathOf(namespace: string): string {
  return `${PATHS.ledger}/${namespace}.json`;
}
