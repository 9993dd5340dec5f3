import { EventEmitter } from "node:events";
import type { Guest } from "../crds/index.ts";
import { EventRecorder } from "../lib/kube/index.ts";
import { NodeCaches } from "./caches.ts";
import { CorosyncObserver } from "./cluster/corosync/index.ts";
import { CorosyncKey, KeyReport, Membership } from "./cluster/membership/index.ts";
import { Prechecks } from "./cluster/prechecks/index.ts";
import { QDevice } from "./cluster/qdevice/index.ts";
import { AdoptionScanner, hostAddresses, NodeEvents, NodeReport, ResetWatch } from "./cluster/status/index.ts";
import { Seeds } from "./guests/cloud-init/index.ts";
import { type ConsoleSessions, nodeConsoles } from "./guests/console/index.ts";
import {
  type GuestDriver,
  GuestHealth,
  GuestRecords,
  Guests,
  GuestWatch,
  guestProcess,
  MachineSupport,
  NodeLoad,
  readGuestRecords,
  SleepWatch,
  UnitFreezer,
  whyHangIsSpared,
} from "./guests/drivers/index.ts";
import { Images } from "./guests/images/index.ts";
import { clusterRecords, HostMechanics, LiveMoves, type Mechanics, MigrationMarks } from "./guests/migration/index.ts";
import {
  Departures,
  GuestMedia,
  GuestOwner,
  HotVolumes,
  type StartPermit,
  stoppedGuests,
} from "./guests/owner/index.ts";
import { NodeHistory } from "./guests/usage/index.ts";
import { Fencing } from "./ha/fencing/index.ts";
import { Ledger } from "./ha/ledger/index.ts";
import { otherMembers } from "./ha/lrm/index.ts";
import { ShutdownWatch } from "./ha/shutdown/index.ts";
import { KeeperSupervisor, programOnHost } from "./ha/watchdog/index.ts";
import type { NodeAgentOptions } from "./options.ts";
import { NodeBackups } from "./protection/backups/index.ts";
import { watchDrills } from "./protection/drills/index.ts";
import { ConsistentSets, nodeSnapshots } from "./protection/snapshots/index.ts";
import { NodeReplication, type NodeReplicationOptions, SnapshotMutex } from "./replication/jobs/index.ts";
import { NodeMirrors, type PeerNetwork } from "./replication/mirrors/index.ts";
import { RecoveryPoints } from "./replication/recovery-points/index.ts";
import { NodeSync, SyncCopies, type SyncMechanics, type SyncParts } from "./replication/sync/index.ts";
import { GuestLocks, TransferSlots } from "./runtime/index.ts";
import { type OpenStorage, Storages, StorageTrials } from "./storage/drivers/index.ts";
import { Inventory } from "./storage/inventory/index.ts";
import { type DiskCopier, HostCopier, MoveReports, VolumeMoves } from "./storage/volume-moves/index.ts";

/** Adds callbacks into the LRM, which is created after the parts. */
export interface PartsOptions extends NodeAgentOptions {
  /** Wakes the LRM after a change. */
  readonly onChange: () => void;
  /** Replaces `onChange` where only the Guest or HAResource of this name has changed. */
  readonly onGuestChange: (guest: string) => void;
  /** Publishes the node's status. @returns the cluster's current watchdog timeout in seconds */
  readonly announce: () => Promise<number | undefined>;
  /** When this node's Lease was last renewed. */
  readonly renewedAt: () => number | undefined;
  readonly permit: () => StartPermit;
  /** See `Lrm.renewLeaseNow`. */
  readonly renewLeaseNow: (signal: AbortSignal) => Promise<void>;
}

export type NodeParts = HostParts & GuestParts & ReturnType<typeof reportParts>;

/** The guest-related parts that the agent's loops and reports use. */
export interface GuestParts {
  readonly locks: GuestLocks;
  readonly storages: Storages;
  readonly trials?: StorageTrials | undefined;
  readonly drivers: Pick<Guests, "close" | "confinement" | "containers" | "remaining" | "resumeForgotten" | "upkeep">;
  readonly machines: Pick<MachineSupport, "observe" | "offer">;
  readonly media: Pick<GuestMedia, "close" | "reconcile">;
  readonly health: Pick<GuestHealth, "check">;
  readonly consoles?: Pick<ConsoleSessions, "run">;
  readonly snapshots?: { run(signal: AbortSignal): Promise<void> };
  readonly mirrors?: Pick<NodeMirrors, "run"> | undefined;
  readonly load: Pick<NodeLoad, "measure" | "usage">;
  readonly history?: Pick<NodeHistory, "record">;
  readonly guests: GuestWatch;
  readonly replication: Pick<NodeReplication, "close" | "endpoint" | "serve" | "tick">;
  readonly owner: GuestOwner;
  readonly moves?: LiveMoves | undefined;
  readonly sync?: Pick<NodeSync, "beforeMove" | "close" | "tick"> | undefined;
  readonly volumeMoves: Pick<VolumeMoves, "begin" | "idle" | "tick">;
  readonly inventory: Pick<Inventory, "close" | "reconcile" | "storages">;
  readonly recoveryPoints: Pick<RecoveryPoints, "close" | "reconcile">;
  readonly sleep: Pick<SleepWatch, "check">;
}

/**
 * Creates the agent's parts in dependency order: host, guests, reports.
 * @param makeGuests lets a simulated host substitute its own guest parts
 */
export function nodeParts(options: PartsOptions, makeGuests: typeof guestParts = guestParts): NodeParts {
  const host = hostParts(options);
  const guests = makeGuests(options, host);
  return { ...host, ...guests, ...reportParts(options, host, guests) };
}

export type HostParts = ReturnType<typeof hostParts>;

function hostParts({ announce, onChange, ...options }: PartsOptions) {
  const { client, clock, host, log, node, release } = options;
  const events = new EventRecorder({ client, controller: "quorate.dev/agent", instance: node, clock, log });
  const reset = new ResetWatch(host);
  const caches = new NodeCaches(options, onChange, options.onGuestChange);
  const corosync = new CorosyncObserver({ host, clock, log, onChange });
  const shutdown = new ShutdownWatch({ host, clock, log, onRequest: onChange });
  const goesDown = () => shutdown.requested;
  const keeper = new KeeperSupervisor({ host, clock, log, release, caches, corosync, goesDown, onChange, announce });
  const qdevice = new QDevice({
    host,
    client,
    clock,
    log,
    cluster: () => caches.cluster(),
    guests: () => caches.guests(),
    config: () => caches.corosyncConfig(),
  });
  return { events, reset, caches, corosync, shutdown, keeper, qdevice, ledger: new Ledger({ ...options, caches }) };
}

/** A simulated host's replacements for storage drivers, guest drivers and the replication network. */
interface Replaced {
  readonly storageDrivers?: Readonly<Record<string, OpenStorage>>;
  readonly guestDrivers?: readonly GuestDriver[];
  readonly points?: (options: ConstructorParameters<typeof RecoveryPoints>[0]) => GuestParts["recoveryPoints"];
  readonly replication?: (options: NodeReplicationOptions) => NodeReplication;
  readonly peers?: PeerNetwork | undefined;
  readonly copier?: DiskCopier;
  readonly syncMechanics?: (parts: SyncParts) => SyncMechanics;
  readonly mechanics?: (options: ConstructorParameters<typeof HostMechanics>[0]) => Mechanics;
}

function driverParts(options: NodeAgentOptions & Replaced, { caches, events }: HostParts, onEvent: () => void) {
  const { host, node, accelerator, storageDrivers, guestDrivers } = options;
  const locks = new GuestLocks(options.clock);
  const storages = new Storages({
    host,
    node,
    cluster: () => caches.cluster(),
    interruptReaders: async (vmid) => {
      const name = caches.guests().find(({ status }) => status?.vmid === vmid)?.metadata.name ?? "";
      return locks.isHeld(name, "BackupUpload")
        ? locks.acquire(name, { operation: "Rewind", timeoutMs: 60_000 })
        : undefined;
    },
    ...(storageDrivers && { drivers: storageDrivers }),
  });
  const machines = new MachineSupport({ host, accelerator });
  const images = new Images({ ...options, guests: () => caches.guests(), hasObjects: () => caches.continues() });
  const media = new GuestMedia({ node, events, images, seeds: new Seeds({ ...options, events }) });
  const drivers = new Guests({
    host,
    support: machines,
    storage: (name) => storages.of(name),
    image: (name, kind) => media.image(name, kind),
    allowedToContainers: () => caches.cluster()?.spec.containers,
    ownerOfUnit: (unit) => caches.guestOfUnit(unit),
    otherNodes: () => caches.nodes().map(({ status }) => status?.machines),
    onEvent,
    ...(guestDrivers && { drivers: guestDrivers }),
  });
  return { storages, machines, media, drivers, images, locks, syncCopies: new SyncCopies(options) };
}

const TO_START: ReadonlySet<string> = new Set(["Queued", "RequestStart", "Started", "Fence", "Recovery"]);

/** With `rebalanceOnStart`, the CRM waits for a new guest's first status, so that must not wait for the start. */
function startsWithoutReport(name: string, caches: HostParts["caches"]): boolean {
  const isAwaited = caches.cluster()?.spec.ha?.scheduler?.rebalanceOnStart && !caches.guest(name)?.status?.state;
  return !isAwaited && TO_START.has(caches.record(name)?.state ?? "Queued");
}

/** Creates the parts that observe the host's guests and disks. */
function observedParts(options: PartsOptions & Replaced, parts: HostParts) {
  const { clock, host, log, namespace } = options;
  const { caches, events } = parts;
  const machineEvents = new EventEmitter();
  const made = driverParts(options, parts, () => machineEvents.emit("change"));
  const { drivers } = made;
  const load = new NodeLoad({ namespace, host, clock, drivers });
  const memory = new GuestRecords(host, namespace);
  const isKeptRunning = (name: string) => caches.resource(name)?.spec.state === "Started";
  const volumes = new HotVolumes({ ...options, ...made, caches, memory });
  const keepsDevices = (guest: Guest) => memory.keepsDevices(guest, caches.cluster());
  const health = new GuestHealth({ namespace, clock, log, drivers, memory, volumes, isKeptRunning, keepsDevices });
  const inventory = new Inventory({
    ...options,
    ...made,
    caches,
    members: () => otherMembers(parts.corosync.quorum, []).length,
    forget: (removal) => memory.forget(removal),
    isInUse: async (vmid) => {
      if (await made.syncCopies.ofVmid(vmid)) return true;
      const known = (await readGuestRecords(host, namespace)).filter((each) => each.vmid === vmid);
      const here = known.length === 0 ? undefined : await drivers.here(caches.guests(), namespace, options.node);
      return known.some(({ guest }) => (here?.get(guest)?.state ?? "Stopped") !== "Stopped");
    },
  });
  const marks = new MigrationMarks(host, namespace);
  const moveReports = new MoveReports(clock);
  const guests = new GuestWatch({
    ...options,
    moveReports,
    drivers,
    memory,
    health,
    guests: () => caches.guests(),
    migrations: marks,
    isToStart: (name) => isKeptRunning(name) && startsWithoutReport(name, caches),
    runOnDisks: (guest) => Math.max(0, ...inventory.disksOf(guest).map(({ run = 0 }) => run)),
    whySpared: (guest) =>
      whyHangIsSpared(guest, caches.cluster(), caches.resource(guest.metadata.name), inventory.storages),
    onFault: (regarding, { reason, message: note }) =>
      events.event({ regarding, type: "Warning", reason, action: "Watch", note }),
  });
  machineEvents.on("change", () => void guests.observe().catch(() => {}));
  const history = new NodeHistory(options);
  const consoles = nodeConsoles(options, { ...made, caches, history, inventory });
  return { ...made, consoles, history, load, memory, health, guests, inventory, marks, moveReports };
}

/** Creates the parts that all guest operations share. */
function sharedParts(given: PartsOptions & Replaced, host: HostParts) {
  const { replication: _, ...options } = given;
  const { caches, events, ledger } = host;
  const observed = observedParts(given, host);
  const { guests, inventory, locks } = observed;
  const slots = new TransferSlots(() => caches.cluster()?.spec.replication.maxParallelRuns ?? Infinity);
  const departures = new Departures({ ...options, locks, slots, record: (name) => caches.record(name) });
  const guest = (name: string) => {
    const cached = caches.guest(name);
    return cached && guests.latest(cached);
  };
  const holds: GuestWatch["holds"] = (...asked) => guests.holds(...asked);
  const report = () => inventory.flush();
  const parts = { ...options, ...observed, caches, events, ledger, locks, slots, departures, guest, holds, report };
  const stopped = stoppedGuests(parts);
  return { ...parts, stopped, isAtRest: stopped.isAtRest };
}

type SharedParts = ReturnType<typeof sharedParts> & {
  readonly replication: NodeReplication;
  readonly finalSync: NodeReplication["finalSync"];
};

export function guestParts(given: PartsOptions & Replaced, host: HostParts): GuestParts {
  const shared = sharedParts(given, host);
  const { caches, consoles, drivers, guests, health, inventory, load, locks, machines, media, storages } = shared;
  const replication = given.replication?.(shared) ?? new NodeReplication(shared);
  const finalSync = (guest: Guest, signal: AbortSignal) => replication.finalSync(guests.latest(guest), signal);
  const parts = { ...shared, replication, finalSync };
  // A simulated host has no sockets, so it has peers only with a simulated network.
  const hasPeers = given.replication === undefined || given.peers !== undefined;
  const mirrors = hasPeers ? new NodeMirrors({ ...parts, shutdown: host.shutdown }, given.peers) : undefined;
  const snapshots = snapshotParts(parts, host);
  const sync = new NodeSync({ ...parts, corosync: host.corosync }, given.syncMechanics);
  const owner = new GuestOwner({
    ...parts,
    promote: (name) => sync.promote(name),
    media: (guest, signal) => media.of(guest, signal),
    requireDisks: (guest) => snapshots.sources.requireDisks(guest).then(() => mirrors?.requireDisks(guest)),
    onOutcome: (name, error) => health.startEnded(name, error),
    isAdopted: () => caches.continues(),
    twinsOf: (name) => caches.twinsOf(name),
    abortReceives: (vmid) => replication.abortReceives(vmid),
    sendVolumes: (guest, target, signal) => replication.sendVolumes(guest, target, signal),
    finalSync: (guest, signal) => replication.finalSync(guest, signal),
  });
  const moves = liveMoves(parts, host);
  const makePoints: Replaced["points"] = given.points ?? ((options) => new RecoveryPoints(options));
  const recoveryPoints = makePoints({
    ...parts,
    // Recovery points are made when a copy is received, and when a guest starts from copies.
    news: () => [replication.recoveryPointsCreated, snapshots.restores(), guests.here()],
    hasNoRecoveryPoints: (storage) => inventory.hasNoRecoveryPoints(storage),
    standbys: () => mirrors?.standbyUids() ?? [],
    retainedMs: (vmid) => mirrors?.retainedMs(vmid) ?? 0,
  });
  const sleep = sleepWatch(given, host, drivers);
  return {
    consoles,
    drivers,
    guests,
    health,
    history: shared.history,
    inventory,
    load,
    locks,
    machines,
    media,
    mirrors,
    moves,
    owner,
    recoveryPoints,
    replication,
    sleep,
    snapshots,
    storages,
    sync,
    trials: given.storageDrivers ? undefined : new StorageTrials({ ...given, cluster: () => caches.cluster() }),
    volumeMoves: new VolumeMoves({
      ...parts,
      copier: given.copier ?? new HostCopier(parts),
      onRetired: replication.onRecoveryPoint,
    }),
  };
}

function liveMoves(parts: SharedParts, { caches, corosync, keeper, shutdown }: HostParts): LiveMoves {
  const { mechanics: mechanicsOf = (given) => new HostMechanics(given) } = parts;
  const mechanics = mechanicsOf({ ...parts, guest: (name) => caches.guest(name) });
  const records = clusterRecords({
    ...parts,
    announce: parts.renewLeaseNow,
    migration: (uid) => parts.replication.migration(uid),
    isArmed: () => keeper.isGuarding,
    goesDown: () => shutdown.requested,
    members: () => (corosync.quorate() ? otherMembers(corosync.quorum, caches.nodes()) : []),
  });
  return new LiveMoves({ ...parts, mechanics, records });
}

function sleepWatch(
  { clock, host, log, namespace, renewedAt }: PartsOptions,
  { caches }: HostParts,
  drivers: Guests,
): SleepWatch {
  const processes = () => caches.guests().flatMap((guest) => guestProcess(guest, namespace) ?? []);
  return new SleepWatch({
    clock,
    log,
    renewedAt,
    awakeMs: () => performance.now(),
    hold: new UnitFreezer(host, namespace),
    units: () => drivers.runningUnits(namespace, processes()),
  });
}

function snapshotParts(shared: SharedParts, { shutdown }: HostParts) {
  const { host, release, storages } = shared;
  const sets = new ConsistentSets({
    ...shared,
    storage: (name) => storages.of(name),
    snapshotMutex: (vmid) => SnapshotMutex.of(host, vmid),
  });
  const parts = { ...shared, sets };
  const backups = new NodeBackups({ ...parts, restic: `${programOnHost(release)}/bin/restic` });
  const snapshots = nodeSnapshots({
    ...parts,
    fromBackup: (...order) => backups.fill(...order),
    volumeFromBackup: (order) => backups.fillVolume(order),
  });
  const run = async (signal: AbortSignal) => {
    // A shutdown kills restic and unmounts shares. That must not count as a failure: the next agent resumes the work.
    const whileUp = AbortSignal.any([signal, shutdown.begun]);
    await Promise.all([snapshots.run(signal, whileUp), backups.run(whileUp), watchDrills(parts, signal)]);
  };
  return { sources: snapshots.sources, run, restores: () => sets.restores + backups.restores };
}

function membershipParts(
  { client, clock, host, log, node, namespace }: PartsOptions,
  { caches, corosync, keeper }: HostParts,
  guests: GuestWatch,
) {
  const key = new CorosyncKey({ client, clock, namespace });
  const membership = new Membership({ node, host, clock, log, caches, corosync, keeper, guests, key });
  const keyReport = new KeyReport({
    host,
    log,
    namespace,
    recipient: () => caches.claimant()?.status?.keyRecipient,
    revision: () => membership.keyRevision,
  });
  return { membership, keyReport };
}

function reportParts(
  options: PartsOptions,
  parts: HostParts,
  { storages, drivers, machines, load, guests, replication, inventory, trials }: GuestParts,
) {
  const { client, clock, host, log, mode, node, namespace, release } = options;
  const { caches, corosync, keeper, qdevice, events, reset } = parts;
  const { membership, keyReport } = membershipParts(options, parts, guests);
  const news = new NodeEvents({ events, reset, self: () => caches.self() });
  const found = new AdoptionScanner({
    namespace,
    host,
    clock,
    log,
    cluster: () => caches.claimant(),
    storage: (name) => storages.of(name, caches.claimant()),
    here: () => guests.here(),
  });
  const report = new NodeReport({
    node,
    namespace,
    client,
    clock,
    log,
    mode,
    release: release.version,
    caches,
    corosync,
    keeper,
    lastLoad: () => membership.lastLoad,
    key: () => keyReport.observe(),
    guestsHere: () => guests.here(),
    transfer: () => replication.endpoint,
    usage: () => load.usage,
    confinement: () => drivers.confinement,
    machines: () => machines.offer,
    containers: () => drivers.containers,
    storages: () => inventory.storages.map((each) => ({ ...each, trialProblem: trials?.problems.get(each.name) })),
    found,
    qdevice: () => qdevice.state,
    ...(host.hardware === undefined ? {} : { hardware: host.hardware }),
    onWritten: (before, now) => news.tell(before, now),
  });
  const fencing = new Fencing({
    node,
    namespace,
    host,
    client,
    clock,
    log,
    nodes: () => caches.nodes(),
    quorate: () => corosync.quorate(),
    members: () => otherMembers(corosync.quorum, caches.nodes()),
    report: async () => report.write(await host.bootId()),
  });
  const prechecks = new Prechecks({
    node,
    namespace,
    host,
    clock,
    caches,
    corosync,
    guests: drivers,
    addresses: host.hardware?.addresses ?? hostAddresses,
    onChange: async () => report.write(await host.bootId()),
  });
  report.include(() => ({ fencing: fencing.status, prechecks: prechecks.results }));
  return { membership, fencing, prechecks, report };
}
