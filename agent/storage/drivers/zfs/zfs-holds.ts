import { classify } from "../../../../lib/errors.ts";
import { type JobId, snapshotJob } from "../names.ts";
import type { ZfsCli } from "./zfs-cli.ts";
import { editListing, type Listing } from "./zfs-listings.ts";

/** Manages the ZFS holds that keep replication snapshots from being destroyed. Each job has its own hold tag. */
export class ZfsHolds {
  readonly #zfs: ZfsCli;

  constructor(zfs: ZfsCli) {
    this.#zfs = zfs;
  }

  async hold(job: JobId, snapshot: string): Promise<void> {
    const count = (listing: Listing) =>
      editListing(listing, snapshot, "userrefs", String(Number(listing.get(snapshot)?.get("userrefs")?.value) + 1));
    await unless("tag already exists", this.#zfs.changeListed(["hold", tagOf(job), snapshot], count));
  }

  async release(job: JobId, snapshot: string): Promise<void> {
    await unless("no such tag", this.#zfs.change("release", tagOf(job), snapshot));
  }

  /** Lists the ZFS holds of replication jobs on these snapshots. Empty on userland ZFS. */
  async on(snapshots: readonly string[]): Promise<{ snapshot: string; job: JobId }[]> {
    const all = await this.#zfs.holds(snapshots);
    return all.flatMap(({ snapshot, tag }) =>
      tag.startsWith(tagOf("")) ? [{ snapshot, job: tag.slice(tagOf("").length) }] : [],
    );
  }

  /**
   * Releases Quorate's ZFS holds on the snapshots. Userland ZFS cannot list holds, so the hold tags are guessed from
   * the replication job ids in the snapshots' names.
   */
  async releaseAll(snapshots: readonly { readonly snapshot: string; readonly holds: number }[]): Promise<void> {
    const makerOf = (snapshot: string) => snapshotJob(snapshot.slice(snapshot.indexOf("@") + 1));
    const jobs = [...new Set(snapshots.flatMap(({ snapshot }) => makerOf(snapshot) ?? []))];
    for (const { snapshot, holds } of snapshots) {
      if (holds === 0) continue;
      const maker = makerOf(snapshot);
      if (maker !== undefined) await this.release(maker, snapshot);
      if (holds === 1 && maker !== undefined) continue;
      for (const job of jobs) if (job !== maker) await this.release(job, snapshot);
    }
  }
}

function tagOf(job: JobId): string {
  return `quorate:${job}`;
}

/** Awaits a change, and ignores the error text `already`, with which ZFS reports that nothing needed changing. */
async function unless(already: string, change: Promise<void>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!classify(error).message.includes(already)) throw error;
  }
}
