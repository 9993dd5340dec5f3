import { createHash } from "node:crypto";
import {
  type Cluster,
  chosenNodeOf,
  exportedUidOf,
  type FoundDisk,
  type FoundGuest,
  type FoundOnHost,
  type Guest,
  type SoughtOnHost,
} from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import { withoutUndefined } from "../../../lib/without-undefined.ts";
import { AUTHKEY_PATH, CONF_PATH } from "../../cluster/corosync/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { diskReports } from "../../disks/inventory/index.ts";
import { readGuestRecords } from "../../guests/drivers/index.ts";
import { alignChosenCopies } from "../../operations/owner/index.ts";
import { epochOn } from "../../replication/jobs/index.ts";
import type { StorageDriver, VolumeState } from "../../storage/drivers/index.ts";

export interface FoundOptions extends Pick<NodeContext, "namespace" | "host" | "clock" | "log"> {
  readonly cluster: () => Cluster | undefined;
  readonly storage: (name: string) => StorageDriver | undefined;
  /** Guests of this cluster that have a process on this host. */
  readonly here: () => readonly string[];
  /** Gives copies the stamps of their synchronous clones, where those are newer. */
  readonly withClones?: (disks: readonly FoundDisk[]) => Promise<FoundDisk[]>;
}

interface Listing {
  readonly disks: FoundDisk[];
  readonly missingStorages?: string[];
}

/** How long the list of disks found in this host's storages is cached. */
const RESCAN_MS = 10_000;
const MOST_GUESTS = 1024;
const MOST_DISKS = 4096;

/**
 * Finds the guests, disks and corosync.conf already on this host, so that a Cluster or Guest that is new, or recreated
 * from an export, can adopt them.
 */
export class AdoptionScanner {
  readonly #options: FoundOptions;
  #disks: { readonly atMs: number; readonly storages: string; readonly found: Listing } | undefined;
  /** Caches the run number and data age of each disk found on this host, until the storages are scanned again. */
  readonly #lineages = new WeakMap<FoundDisk, Partial<FoundDisk>>();

  constructor(context: ContextOf<FoundOptions>, collaborators: Collaborators<FoundOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  /** Reports the host's corosync configuration, guests and disks. Throws rather than return a partial result. */
  async observe(): Promise<FoundOnHost> {
    const { host } = this.#options;
    const [conf, key, guests, listing] = await Promise.all([
      host.readFile(CONF_PATH),
      host.readFile(AUTHKEY_PATH),
      this.#findGuests(),
      this.#findDisks(),
    ]);
    return {
      ...(conf === undefined ? {} : { corosyncConf: withoutKey(conf.toString()).slice(0, 65_536) }),
      ...(key === undefined ? {} : { keyFingerprint: createHash("sha256").update(key).digest("hex") }),
      guests,
      ...listing,
      disks: await this.#withLineage(listing.disks),
    };
  }

  /** Finds these Guests' processes, state files and disks on this host. Throws rather than return a partial result. */
  async searchFor(sought: readonly Guest[]): Promise<SoughtOnHost> {
    const [guests, listing] = await Promise.all([this.#findGuests(), this.#findDisks()]);
    const asked = sought.slice(0, MOST_GUESTS);
    const names = new Set(asked.map(({ metadata }) => metadata.name));
    const uids = asked.flatMap(({ metadata }) => metadata.uid ?? []);
    const known = guests.filter(({ name }) => names.has(name));
    const vmids = new Set([
      ...known.map(({ vmid }) => vmid),
      ...asked.flatMap(({ spec, status }) => [spec.vmid, status?.vmid]),
    ]);
    const owners = new Set([...uids, ...asked.flatMap((guest) => exportedUidOf(guest) ?? [])]);
    const theirs = listing.disks.filter(({ vmid, uid = "" }) => vmids.has(vmid) || owners.has(uid));
    for (const { vmid } of theirs) vmids.add(vmid);
    const users = guests.filter(({ name, vmid, running }) => names.has(name) || (running && vmid && vmids.has(vmid)));
    return { guestUids: uids, guests: users, ...listing, disks: await this.#withLineage(theirs) };
  }

  /**
   * Prepares the recovery of recreated Guests from this node's copies, where an administrator chose that: rolls each
   * guest's volumes back to a common snapshot. Call it before `searchFor`, which must not report a partial rollback.
   * @returns the Guests not yet bound to a node, except any whose rollback has just run or failed
   */
  async prepareChosen(guests: readonly Guest[], node: string): Promise<Guest[]> {
    const sought = new Set(guests.filter(({ status }) => status?.nodeName === undefined));
    for (const guest of [...sought].filter((each) => chosenNodeOf(each) === node)) {
      const isOfOther = ({ vmid }: FoundDisk) => guests.some((other) => other !== guest && other.status?.vmid === vmid);
      try {
        const { disks = [] } = await this.searchFor([guest]);
        if (disks.some(isOfOther) || !(await alignChosenCopies(guest, disks, this.#options))) continue;
      } catch (error) {
        const { reason, message } = classify(error);
        this.#options.log.warn({ guest: guest.metadata.name, reason }, `its copies cannot be rolled back: ${message}`);
      }
      this.#disks = undefined;
      sought.delete(guest);
    }
    return [...sought];
  }

  async #withLineage(disks: readonly FoundDisk[]): Promise<FoundDisk[]> {
    const unread = disks.filter((disk) => !this.#lineages.has(disk));
    for (const [storageName, storageDisks] of Map.groupBy(unread, (disk) => disk.storageName)) {
      const driver = this.#options.storage(storageName);
      if (driver?.replication === undefined) continue;
      const states = await driver.inspect(storageDisks.map(({ vmid, volume }) => ({ vmid, volume })));
      for (const [index, disk] of storageDisks.entries())
        this.#lineages.set(disk, lineageOf(storageName, states[index]));
    }
    const stamped = disks.map((disk) => ({ ...disk, ...this.#lineages.get(disk) }));
    return this.#options.withClones?.(stamped) ?? stamped;
  }

  /** Guests that run here or ran here before. */
  async #findGuests(): Promise<FoundGuest[]> {
    const { host, namespace, here } = this.#options;
    const guests = new Map<string, FoundGuest>(
      (await readGuestRecords(host, namespace)).map(({ guest, vmid, uids, template }) => [
        guest,
        { name: guest, running: false, vmid, uids: [...uids], ...(template && { template }) },
      ]),
    );
    for (const name of here()) guests.set(name, { ...(guests.get(name) ?? { name }), running: true });
    return [...guests.values()].sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, MOST_GUESTS);
  }

  async #findDisks(): Promise<Listing> {
    const { clock, cluster } = this.#options;
    const known = this.#disks;
    // Cache the list of disks per value of `Cluster.spec.storages`. Otherwise an empty list, made while the Cluster
    // object was missing, would still be used after the object is recreated.
    const storages = JSON.stringify(cluster()?.spec.storages ?? []);
    if (known?.storages === storages && clock.elapsedMs() - known.atMs < RESCAN_MS) return known.found;
    const listing = await this.#listDisks();
    this.#disks = { atMs: clock.elapsedMs(), storages, found: listing };
    return listing;
  }

  async #listDisks(): Promise<Listing> {
    const { cluster, storage, log } = this.#options;
    const found: FoundDisk[] = [];
    const missingStorages: string[] = [];
    for (const { name } of cluster()?.spec.storages ?? []) {
      const driver = storage(name);
      try {
        if (driver !== undefined) found.push(...(await disksOn(name, driver)));
      } catch (error) {
        // Skip a storage that this host lacks, so that guests on the other storages can still adopt their disks.
        if (classify(error).reason !== "StorageMissing") throw error;
        if (driver?.shared !== true) missingStorages.push(name);
        log.debug({ storage: name }, classify(error).message);
      }
    }
    const sorted = found
      .sort((a, b) => a.vmid - b.vmid || (`${a.storageName}/${a.volume}` < `${b.storageName}/${b.volume}` ? -1 : 1))
      .slice(0, MOST_DISKS);
    return { disks: sorted, ...(missingStorages.length > 0 && { missingStorages }) };
  }
}

async function disksOn(storageName: string, driver: StorageDriver): Promise<FoundDisk[]> {
  const volumes = await driver.list();
  const unowned = volumes.flatMap(({ id, guest }) => (guest === undefined ? id : []));
  const states = unowned.length === 0 || driver.examine === undefined ? [] : await driver.inspect(unowned);
  return volumes.map(({ id, guest: uid, replicaOf }) => ({
    vmid: id.vmid,
    volume: id.volume,
    storageName,
    ...withoutUndefined({ uid, replicaOf, shared: driver.shared || undefined }),
    ...ageOf(states[unowned.indexOf(id)]),
  }));
}

function lineageOf(storageName: string, state: VolumeState | undefined): Partial<FoundDisk> {
  if (state?.exists !== true) return {};
  const { run, sequence, final, ancestry, dataTime, sessionId, includedSessionIds } =
    diskReports([{ storageName, state }], undefined)[0] ?? {};
  const mirrorEpoch = epochOn([state]) || undefined;
  return withoutUndefined({ run, sequence, final, ancestry, dataTime, sessionId, includedSessionIds, mirrorEpoch });
}

/**
 * A disk's newest snapshot time, and whether it was written since. An import uses both to distinguish a guest's current
 * disk from its replicas on other hosts.
 */
function ageOf(state: VolumeState | undefined): Pick<FoundDisk, "snapshotTime" | "modified"> {
  if (state === undefined) return {};
  const newest = state.versions.at(-1);
  if (newest === undefined) return { modified: true };
  return { snapshotTime: rfc3339(newest.createdAt * 1000), ...((state.writtenBytes ?? 0) > 0 && { modified: true }) };
}

/** Redacts the secret key that a corosync.conf written outside Quorate may contain. */
function withoutKey(conf: string): string {
  return conf.replace(/^([ \t]*(?:totem\.)?key[ \t]*:).*$/gm, "$1 (not shown)");
}
