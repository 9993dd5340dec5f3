import {
  agentManager,
  DATA_REMOVED,
  DATA_UNWANTED,
  FOUND_ANNOTATION,
  findCondition,
  GUEST_SNAPSHOTS,
  type Guest,
  type GuestSnapshot,
  isNewestOn,
  jobsByGuest,
  POLICY_LABEL,
  volumesOf,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ConflictError, rfc3339, type WatchCache } from "../../../lib/kube/index.ts";
import { Memo } from "../../../lib/memo.ts";
import { guestDefinition, vmidOf } from "../../guests/drivers/index.ts";
import { runReconciler, watchOf } from "../../runtime/index.ts";
import type { GuestVolume } from "../../storage/drivers/index.ts";
import type { SnapshotParts } from "./parts.ts";
import {
  recordOf,
  rememberDeleted,
  type SnapshotMetadata,
  type SnapshotRecord,
  SnapshotRecords,
  vmidOfSet,
} from "./records.ts";
import { restoreAsAsked, volumesIn } from "./restores.ts";
import type { ConsistentSet } from "./sets.ts";
import { placedAs, reachOf, replicated, updateStatus } from "./snapshot-status.ts";

const LOCK_WITHIN_MS = 2_000;

/** The state of one reconciliation of a guest's snapshots. */
interface Pass {
  readonly guest: Guest;
  /** The guest's volumes on local storages that support snapshots. */
  readonly volumes: readonly GuestVolume[];
  readonly objects: GuestSnapshot[];
  sets: ConsistentSet[];
}

/**
 * Takes, restores and destroys the GuestSnapshots of this node's guests. Also removes deleted ones from this node's
 * copies of other guests. The storages are the source of truth for which snapshots exist.
 */
export class GuestSnapshots {
  readonly #known = new Memo<string>();
  readonly #parts: SnapshotParts;
  readonly #watched: WatchCache<GuestSnapshot>;
  readonly #records: SnapshotRecords;
  /** Deleted GuestSnapshots, by snapshot name. The object may be gone before its guest is reconciled. */
  readonly #unwanted = new Map<string, SnapshotRecord>();

  constructor(parts: SnapshotParts) {
    const { namespace, host } = parts;
    this.#parts = parts;
    this.#records = new SnapshotRecords(host, namespace);
    this.#watched = watchOf(parts, GUEST_SNAPSHOTS, { name: "agent-snapshots" });
    this.#watched.subscribe((key) => {
      const object = this.#watched.get(key);
      const set = object?.status?.snapshotName;
      if (object !== undefined && set !== undefined && isUnwanted(object) && this.#isOfItsGuest(object))
        this.#unwanted.set(set, { ...recordOf(object, set, object.status), isUnwanted: true });
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    await runReconciler(
      this.#parts,
      {
        name: "snapshots",
        prepare: () => this.#records.load().then(() => this.#watched.start()),
        subscribe: (onChange) => {
          this.#watched.subscribe(onChange);
          this.#parts.inventory.subscribe(onChange);
        },
        fingerprints: () => this.#fingerprints(),
        reconcile: (name, stopping) => this.#reconcile(name, stopping),
      },
      signal,
    );
    await this.#watched.stop();
  }

  /** Whether the snapshot name has the guest's vmid. A forged status must not destroy another guest's snapshots. */
  #isOfItsGuest({ spec, status }: GuestSnapshot): boolean {
    return vmidOfSet(status?.snapshotName) === this.#parts.caches.guest(spec.guestName)?.status?.vmid;
  }

  #fingerprints(): Map<string, string> {
    const { caches, inventory } = this.#parts;
    const objects = Map.groupBy(this.#watched.list(), ({ spec }) => spec.guestName);
    const jobsOf = (name: string) => jobsByGuest(caches.jobs()).get(name) ?? [];
    const fingerprintOf = ({ metadata: { name, uid }, status }: Guest) => {
      const { nodeName, lastNodeName, startTime, adoptedFrom } = status ?? {};
      const own = objects.get(name) ?? [];
      // Reconcile after each replication run only while a GuestSnapshot's `Replicated` condition is Pending.
      const waits = own.some((object) => findCondition(object, "Replicated")?.reason === "Pending");
      const copies = (own.length === 0 ? [] : jobsOf(name)).map(({ status: of }) => [
        of?.targetNodeName,
        of?.copies?.map(({ missingSnapshotNames }) => missingSnapshotNames),
        waits && of?.copies?.map(({ snapshotName }) => snapshotName),
      ]);
      // Ignore changes to a GuestSnapshot's failure message: each would trigger a reconcile, bypassing the backoff.
      const snapshots = own.map((object) => {
        const { metadata, status: of } = object;
        return [
          metadata.uid,
          metadata.generation,
          metadata.labels,
          of?.nodeName,
          of?.snapshotName,
          isUnwanted(object),
          of?.restore?.request,
          of?.restore?.state,
        ];
      });
      const places = status?.volumes?.map(({ storageName }) => storageName);
      return JSON.stringify([uid, nodeName, lastNodeName, startTime, adoptedFrom, places, snapshots, copies]);
    };
    return new Map(
      caches.guests().map((guest) => {
        const { name } = guest.metadata;
        const inputs = objects.has(name) ? [...(objects.get(name) ?? []), ...jobsOf(name)] : [];
        // Snapshots disappear with their disks, and no object changes when a pool is recreated empty.
        const disks = objects.has(name) ? inventory.disksOf(guest).map(({ role }) => role) : [];
        return [name, `${disks} ${this.#known.get(guest, inputs, () => fingerprintOf(guest))}`];
      }),
    );
  }

  async #reconcile(name: string, signal: AbortSignal): Promise<void> {
    const { caches, client, namespace, node, sets, storages } = this.#parts;
    const guest = caches.guest(name);
    if (guest?.status?.vmid === undefined || guest.metadata.deletionTimestamp !== undefined) return;
    const ofGuest = (all: readonly GuestSnapshot[]) => all.filter(({ spec }) => spec.guestName === name);
    const volumes = storages.localVolumes(guest).filter(({ storage }) => storages.of(storage)?.snapshots !== undefined);
    const isOwner = guest.status.nodeName === node;
    const pass: Pass = { guest, volumes, objects: ofGuest(this.#watched.list()), sets: [] };
    // Adopted disks may still be labelled with the previous Guest's uid, so do not filter their snapshots by uid.
    if (isOwner) pass.sets = await sets.list(guest.status.adoptedFrom?.length ? volumes.map(ofAnyGuest) : volumes);
    // List GuestSnapshots uncached: stale objects could make the agent repeat a snapshot or a rollback.
    if (isOwner && (pass.objects.length > 0 || pass.sets.some((set) => vmidOfSet(set.name) !== undefined)))
      pass.objects.splice(0, Infinity, ...ofGuest((await client.list(GUEST_SNAPSHOTS, { namespace })).items));
    const failures: unknown[] = [];
    const attempt = (work: Promise<unknown>) => work.catch((error: unknown) => failures.push(error));
    await attempt(restoreAsAsked(this.#parts, guest, pass.objects, this.#records, signal));
    await this.#remember(pass);
    for (const record of this.#records.of(vmidOf(guest))) await attempt(this.#tidy(pass, record));
    for (const i of pass.objects.keys()) if (isOwner) await attempt(this.#reconcileObject(pass, i, signal));
    if (isOwner) await attempt(this.#recreate(pass));
    if (failures.length > 0) throw failures[0];
  }

  async #remember({ guest, objects }: Pass): Promise<void> {
    for (const object of objects) {
      const set = object.status?.snapshotName;
      if (set === undefined || !this.#isOfItsGuest(object) || isUnwanted(object) || this.#unwanted.has(set)) continue;
      if (this.#records.get(set)?.isUnwanted !== true) await this.#records.keep(recordOf(object, set, object.status));
    }
    for (const [set, record] of this.#unwanted) {
      if (vmidOfSet(set) !== vmidOf(guest)) continue;
      await this.#records.keep(record);
      this.#unwanted.delete(set);
    }
  }

  /**
   * Destroys a snapshot that is incomplete or whose GuestSnapshot was deleted, and removes its metadata file from the
   * host. Also removes that file if neither the GuestSnapshot nor the snapshot's data exists.
   */
  async #tidy(pass: Pass, { set, facts, isUnwanted }: SnapshotRecord): Promise<void> {
    const { host, sets } = this.#parts;
    if (isUnwanted) await rememberDeleted(host, vmidOf(pass.guest), set);
    if (isUnwanted || facts === undefined) {
      await this.#release(pass, set, facts);
      pass.sets = pass.sets.filter(({ name }) => name !== set);
    } else {
      if (pass.objects.some(({ status }) => status?.snapshotName === set)) return;
      // Do not filter snapshots by uid: a recreated Guest's disks may still be labelled with the previous Guest's.
      const here = await sets.list(pass.volumes.map(ofAnyGuest));
      if (pass.volumes.length === 0 || here.some(({ name }) => name === set)) return;
    }
    await this.#records.forget(set);
  }

  /** Destroys a snapshot, including on volumes that have since been removed from the guest's spec. */
  #release({ guest, volumes }: Pass, set: string, facts: SnapshotMetadata | undefined): Promise<void> {
    const { sets, storages } = this.#parts;
    const removed = (facts?.volumes ?? [])
      .filter(({ name }) => !volumes.some(({ volume }) => volume === name))
      .filter(({ storageName }) => storages.of(storageName)?.snapshots !== undefined)
      .map(({ name, storageName }) => ({ vmid: vmidOf(guest), volume: name, storage: storageName }));
    return sets.release([...volumes, ...removed], set);
  }

  async #reconcileObject(pass: Pass, i: number, signal: AbortSignal): Promise<void> {
    const { node } = this.#parts;
    let object = pass.objects[i];
    if (object?.status?.nodeName !== node) return;
    const type = isUnwanted(object) ? DATA_REMOVED : "Ready";
    try {
      if (isUnwanted(object)) return await this.#destroy(pass, object);
      if (object.metadata.deletionTimestamp !== undefined) return;
      if (object.status.snapshotName === undefined) {
        const { set, facts } = this.#earlier(pass, object) ?? (await this.#take(pass, object, signal));
        object = { ...object, status: { ...object.status, snapshotName: set, ...facts } };
        pass.objects[i] = object;
      }
      await this.#show(pass, object);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof ConflictError) throw error;
      const { reason, message } = classify(error);
      await updateStatus(this.#parts, object, {}, { type, status: "False", reason, message });
      throw error;
    }
  }

  async #destroy(pass: Pass, object: GuestSnapshot): Promise<void> {
    const set = object.status?.snapshotName ?? this.#earlier(pass, object)?.set;
    // Write the GuestSnapshot's `status.snapshotName`, which other nodes need to destroy the snapshot on their copies.
    if (set !== undefined && set !== object.status?.snapshotName)
      object = await updateStatus(this.#parts, object, { snapshotName: set });
    if (set !== undefined && vmidOfSet(set) === vmidOf(pass.guest)) await this.#release(pass, set, object.status);
    pass.sets = pass.sets.filter(({ name }) => name !== set);
    const message = `it is destroyed on ${this.#parts.node}`;
    await updateStatus(this.#parts, object, {}, { type: DATA_REMOVED, status: "True", reason: "Destroyed", message });
  }

  /** Finds the on-disk snapshot of a GuestSnapshot that was recreated, or whose status write was lost in a crash. */
  #earlier(
    { guest, sets, objects }: Pass,
    { metadata }: GuestSnapshot,
  ): { set: string; facts: SnapshotMetadata } | undefined {
    const found = metadata.annotations?.[FOUND_ANNOTATION];
    const isFree = (name: string) => !objects.some(({ status }) => status?.snapshotName === name);
    const set = sets.findLast(
      ({ name }) =>
        vmidOfSet(name) === vmidOf(guest) &&
        isFree(name) &&
        isKept(this.#records.get(name)) &&
        (found === undefined ? this.#records.get(name)?.name === metadata.name : name === found),
    );
    return set && { set: set.name, facts: this.#records.get(set.name)?.facts ?? factsOf(set) };
  }

  async #take(
    pass: Pass,
    object: GuestSnapshot,
    signal: AbortSignal,
  ): Promise<{ set: string; facts: SnapshotMetadata }> {
    const { drivers, locks, namespace, node, sets, stopped, storages } = this.#parts;
    const { guest } = pass;
    const { name } = guest.metadata;
    if (object.metadata.annotations?.[FOUND_ANNOTATION] !== undefined)
      throw new QuorateError("DataMissing", `the snapshot of this object is not on ${node}; delete the object`);
    const shared = volumesOf(guest).find(({ storageName }) => storages.of(storageName)?.shared === true);
    const volumes = storages.localVolumes(guest);
    if (shared !== undefined || volumes.length === 0)
      throw new QuorateError("NotSupported", `a snapshot needs volumes, all on ZFS or Btrfs; see Guest "${name}"`);
    if (!volumes.every(({ volume }) => isNewestOn(node, guest, volume)))
      throw new QuorateError("DataMissing", `Guest "${name}" has not run on ${node} yet; start it once`);
    // Limit the wait for the guest's lock, so that the GuestSnapshot's condition can name the blocking operation.
    const request = { operation: "Snapshot", name: object.metadata.name, timeoutMs: LOCK_WITHIN_MS } as const;
    const { release } = await locks.acquire(name, request, signal);
    const quiesce = (level: "Freeze" | "Pause") => drivers.quiesce(guestDefinition(guest, namespace), level);
    const named = (set: string) => this.#records.keep(recordOf(object, set));
    const order = { quiesce, named, isAtRest: () => stopped.isAtRest(guest) };
    const { consistency, ...set } = await sets.take("user", volumes, order).finally(release);
    const facts = { ...factsOf(set), ...(consistency && { consistency }), definition: { ...guest.spec } };
    await this.#records.keep(recordOf(object, set.name, facts));
    pass.sets.push(set);
    if (await order.isAtRest()) await this.#parts.finalSync(guest, signal);
    return { set: set.name, facts };
  }

  async #show({ guest, sets, volumes }: Pass, object: GuestSnapshot): Promise<void> {
    const { caches, node, storages } = this.#parts;
    const set = sets.find(({ name }) => name === object.status?.snapshotName);
    const [lacking] = volumesIn(object, volumes).filter(
      ({ volume }) => !set?.volumes.some((of) => of.volume === volume),
    );
    if (set === undefined || lacking !== undefined) {
      // The snapshot may be intact on the disks of a renamed successor, so do not advise its deletion.
      for (const ref of volumes) await storages.of(ref.storage)?.requireGuest(ref, ref.guest);
      const what = set === undefined ? "it" : `its volume "${lacking?.volume}"`;
      const message = `${what} is not on the guest's disks on ${node}. If a failover came before it was replicated, see kubectl quorate recovery-points; else delete the object`;
      const lost = { status: "False", reason: "DataMissing", message } as const;
      await updateStatus(
        this.#parts,
        object,
        { nodeNames: [] },
        { type: "Ready", ...lost },
        { type: "Replicated", ...lost },
      );
      return;
    }
    const jobs = caches.jobs().filter(({ spec }) => spec.guestName === guest.metadata.name);
    const reach = reachOf(set, sets, jobs, node);
    const ready = { type: "Ready", status: "True", reason: "Available", message: "it can be restored" } as const;
    const placed = object.status?.volumes && { volumes: placedAs(set, object.status.volumes) };
    await updateStatus(this.#parts, object, { nodeNames: reach.nodeNames, ...placed }, ready, replicated(reach));
  }

  /** Recreates the missing GuestSnapshot object of each user snapshot that is still on disk. */
  async #recreate({ guest, sets, objects }: Pass): Promise<void> {
    const { client, namespace, node } = this.#parts;
    const guestName = guest.metadata.name;
    for (const { name: set } of sets) {
      const record = this.#records.get(set);
      const isNamed = ({ metadata, status }: GuestSnapshot) =>
        status?.snapshotName === undefined
          ? metadata.annotations?.[FOUND_ANNOTATION] === set || metadata.name === record?.name
          : status.snapshotName === set;
      if (vmidOfSet(set) === undefined || objects.some(isNamed) || !isKept(record)) continue;
      const isFree = record !== undefined && this.#watched.get(`${namespace}/${record.name}`) === undefined;
      const metadata = {
        namespace,
        name: isFree ? record.name : `${guestName}.${set.slice(-16).toLowerCase()}`,
        annotations: { [FOUND_ANNOTATION]: set },
        ...(record?.policy !== undefined && { labels: { [POLICY_LABEL]: record.policy } }),
      };
      const spec = { guestName, ...(record?.description !== undefined && { description: record.description }) };
      await client.create(GUEST_SNAPSHOTS, { metadata, spec }, { fieldManager: agentManager(node) });
    }
  }
}

/** False if this host has recorded the GuestSnapshot as incomplete or deleted. */
function isKept(record: SnapshotRecord | undefined): boolean {
  return record === undefined || (record.facts !== undefined && record.isUnwanted !== true);
}

function ofAnyGuest({ guest: _, ...ref }: GuestVolume): GuestVolume {
  return ref;
}

function isUnwanted(object: GuestSnapshot): boolean {
  return object.metadata.deletionTimestamp !== undefined && findCondition(object, DATA_UNWANTED)?.status === "True";
}

function factsOf({ createdAt, volumes }: ConsistentSet): SnapshotMetadata {
  return {
    creationTime: rfc3339(createdAt * 1000),
    volumes: volumes.map(({ volume: name, storage: storageName }) => ({ name, storageName })),
  };
}
