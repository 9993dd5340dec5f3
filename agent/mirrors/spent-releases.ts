import { type Guest, MIRROR_ANNOTATION, RELEASE_ANNOTATIONS } from "../../crds/index.ts";
import { list, longText, record, StateFile, text } from "../runtime/index.ts";
import { BackgroundFile } from "./background-file.ts";
import type { MirrorParts } from "./parts.ts";

/** An annotation that lets a Guest start without a GuestMirror. */
interface Release {
  readonly uid: string;
  readonly key: string;
  readonly value: string;
  /** The guest was mirrored again afterwards. */
  readonly isSpent?: true;
}

const LONGEST_ANNOTATION = 256 * 1024;
const FILE = new StateFile<{ releases: readonly Release[] }>(
  record({ releases: list(record({ uid: text, key: text, value: longText(LONGEST_ANNOTATION) })) }),
  { remedy: "Remove it, if no formerly mirrored guest runs at the other site" },
);

/**
 * Recognizes a release that an etcd restore has brought back. Hosts that boot into a restored store do not notice the
 * restore, and a second mirror has the epoch of the first. It covers the guests of all nodes, because they fail over.
 */
export class SpentReleases {
  readonly #caches: MirrorParts["caches"];
  readonly #file: BackgroundFile<{ releases: readonly Release[] }>;

  constructor(parts: MirrorParts) {
    this.#caches = parts.caches;
    this.#file = new BackgroundFile(parts, FILE, `${parts.namespace}.releases`);
  }

  reconcile(): void {
    const guests = this.#caches.guests();
    this.#file.update(
      [guests.flatMap(releasesOf), guests.flatMap(replacedReleasesOf), guests.filter(isMirrored).map(uidOf)],
      (stored) => {
        const known = stored?.releases ?? [];
        const releases = nextReleases(known, guests);
        return JSON.stringify(releases) === JSON.stringify(known) ? undefined : { releases };
      },
    );
  }

  /** The Guest without the releases that are spent. */
  async strip(guest: Guest): Promise<Guest> {
    if (releasesOf(guest).length === 0) return guest;
    const annotations = { ...guest.metadata.annotations };
    for (const release of (await this.#file.read())?.releases ?? [])
      if (release.isSpent && has(guest, release)) delete annotations[release.key];
    return { ...guest, metadata: { ...guest.metadata, annotations } };
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Those of deleted Guests stay, because a restore brings them back too. */
function nextReleases(known: readonly Release[], guests: readonly Guest[]): Release[] {
  const mirrored = new Map(guests.filter(isMirrored).map((guest) => [uidOf(guest), guest]));
  const all = [...known];
  for (const { uid, key, value } of [...guests.flatMap(releasesOf), ...guests.flatMap(replacedReleasesOf)])
    if (!all.some((one) => one.uid === uid && one.key === key && one.value === value)) all.push({ uid, key, value });
  return all.map((release): Release => {
    const guest = mirrored.get(release.uid);
    return guest === undefined || has(guest, release) ? release : { ...release, isSpent: true };
  });
}

function releasesUnder(place: "key" | "spentKey", { metadata: { uid = "", annotations } }: Guest): Release[] {
  return RELEASE_ANNOTATIONS.flatMap((keys) => {
    const value = annotations?.[keys[place]];
    return value === undefined ? [] : { uid, key: keys.key, value };
  });
}

const releasesOf = (guest: Guest) => releasesUnder("key", guest);
const replacedReleasesOf = (guest: Guest) => releasesUnder("spentKey", guest);
const uidOf = ({ metadata }: Guest) => metadata.uid;
const isMirrored = ({ metadata }: Guest) => metadata.annotations?.[MIRROR_ANNOTATION] !== undefined;
const has = ({ metadata }: Guest, { uid, key, value }: Release) =>
  metadata.uid === uid && metadata.annotations?.[key] === value;
