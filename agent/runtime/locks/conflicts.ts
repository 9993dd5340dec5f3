/** Which operations on one guest may overlap on a node. The manual's table is generated from this file. */

/** Operations that acquire a lock, with the words that name them in messages. */
export const OPERATIONS = {
  Start: "start",
  Lineage: "update of its disks' lineage",
  Replication: "replication job",
  Mirror: "mirror run",
  Snapshot: "snapshot",
  Backup: "backup",
  BackupUpload: "backup",
  RestoreDownload: "restore",
  Restore: "restore",
  MigrationTransfer: "migration",
  MigrationMemory: "migration",
  MigrationShutdown: "migration",
  MigrationCutover: "migration",
  Promotion: "change of its mirror role",
  Removal: "removal of replication job",
  Rewind: "rollback of its disks",
  VolumeChange: "change of its volumes",
  VolumeMove: "storage move",
  VolumeMoveRestart: "storage move",
  VolumeSwitch: "storage move",
  Synchronous: "synchronous replication",
  DiskExport: "export of volume",
  DiskRemoval: "cleanup of volume",
} as const;

/** Guest states that block operations as a lock does. They derive from objects and files, so survive a restart. */
export const STATES = {
  Arrival: "live migration",
  Departure: "migration",
  Handover: "handover",
  Demotion: "handover",
  Standby: "standby copy",
  Activation: "promotion",
  UnfinishedSwitch: "storage move",
} as const;

export type Operation = keyof typeof OPERATIONS;
export type State = keyof typeof STATES;

/** What a lock request does if another operation holds the guest's lock. `Aborts`: cancels the holder, then waits. */
export type Conflict = "Runs" | "Waits" | "Refused" | "Aborts";

type Row = Partial<Record<Exclude<Conflict, "Runs">, readonly Operation[]>>;

/** Operations that take snapshots of the guest's disks. */
const READERS = ["Replication", "Mirror", "Snapshot", "Backup"] as const;
const RESTORES = ["RestoreDownload", "Restore"] as const;
/** The late phases of a migration in which the guest still writes: copying its memory, or shutting it down. */
const SHARED_CUTOVER = ["MigrationMemory", "MigrationShutdown"] as const;
export const MIGRATION = ["MigrationTransfer", ...SHARED_CUTOVER, "MigrationCutover"] as const;
/** Operations that need exclusive access to the disks. */
const EXCLUSIVE = ["Restore", "MigrationCutover", "Promotion"] as const;
/** Operations that abort a volume's move to another storage. The move starts again afterwards. */
const BEFORE_MOVE = ["Lineage", ...RESTORES, ...MIGRATION, "Promotion"] as const;
/** The only operations during which a volume's move to another storage may begin. */
const BESIDE_MOVE: readonly string[] = [
  "Replication",
  "Mirror",
  "Backup",
  "BackupUpload",
  "DiskExport",
  "VolumeChange",
];
/** The only holders beside which a leftover disk may be destroyed. They use only the volumes of the spec. */
const BESIDE_REMOVAL: readonly string[] = ["Replication", "Mirror", "Departure"];
const SWITCH: Row = {
  Waits: [...READERS, "Restore", ...MIGRATION, "Promotion", "Removal", "VolumeChange", "VolumeMove", "DiskExport"],
  Refused: ["Start", "Lineage", "RestoreDownload"],
};
/**
 * The operations blocked while a migration copies the guest's memory or shuts the guest down. Replication and mirror
 * runs may continue, because `MigrationCutover` can abort them.
 */
const ONLY_RUNS: Row = {
  Waits: ["Snapshot", "Backup", "Promotion", "VolumeChange"],
  Refused: ["Start", ...RESTORES, ...MIGRATION, "Removal"],
};

/** Operations that interrupt synchronous replication, which resumes afterwards. */
const OUT_OF_SYNC: readonly Operation[] = [
  "Restore",
  ...MIGRATION,
  "Promotion",
  "VolumeChange",
  "VolumeMove",
  "VolumeMoveRestart",
  "VolumeSwitch",
];

/** For each operation that holds a guest's lock: which others wait, are refused, or abort it. The rest may overlap. */
const CONFLICTS: Readonly<Record<Exclude<Operation, "Synchronous"> | State, Row>> = {
  // Taking a snapshot waits for a storage move, which copies only the snapshots that existed when it began.
  VolumeMove: { Waits: ["Snapshot", "VolumeMove"], Aborts: ["Start", ...BEFORE_MOVE] },
  VolumeMoveRestart: { Waits: ["Snapshot", "VolumeMove"], Refused: ["Start"], Aborts: BEFORE_MOVE },
  VolumeSwitch: SWITCH,
  UnfinishedSwitch: SWITCH,
  Start: { Waits: ["Promotion", "VolumeChange"], Refused: ["Start", "Lineage", ...RESTORES] },
  Lineage: { Waits: ["Lineage", "Restore", "Promotion", "VolumeChange"], Refused: ["Start"] },
  Replication: { Waits: ["Removal"], Aborts: EXCLUSIVE },
  Mirror: { Waits: ["Mirror", "Removal"], Aborts: EXCLUSIVE },
  Snapshot: { Waits: ["Snapshot", ...SHARED_CUTOVER, "Removal", ...EXCLUSIVE, "VolumeChange"] },
  Backup: { Waits: ["Backup", ...SHARED_CUTOVER, "Removal", ...EXCLUSIVE, "VolumeChange"] },
  BackupUpload: { Aborts: ["Rewind"] },
  DiskExport: { Aborts: ["Rewind"] },
  DiskRemoval: {
    Waits: ["Snapshot", "Backup", "DiskExport", ...RESTORES, ...MIGRATION, "Promotion", "VolumeChange"],
    Refused: ["Start", "Lineage"],
  },
  RestoreDownload: { Waits: ["RestoreDownload"], Aborts: ["Start", ...MIGRATION, "Promotion"] },
  Restore: {
    Waits: [...READERS, ...MIGRATION, "Restore", "Promotion", "Removal", "VolumeChange"],
    Refused: ["Start", "Lineage"],
  },
  MigrationTransfer: { Refused: [...RESTORES, "MigrationTransfer", "Removal", "VolumeChange"], Aborts: ["Promotion"] },
  // Snapshots and backups wait during a migration's late phases: its target node would not receive new snapshots.
  MigrationMemory: ONLY_RUNS,
  MigrationShutdown: ONLY_RUNS,
  MigrationCutover: {
    Waits: [...READERS, "Promotion", "VolumeChange"],
    Refused: ["Start", ...RESTORES, ...MIGRATION, "Removal"],
  },
  Promotion: {
    Waits: [...READERS, ...MIGRATION, "Promotion", "Removal", "VolumeChange"],
    Refused: ["Start", "Lineage", ...RESTORES],
  },
  Removal: { Waits: [...READERS, "Restore", ...MIGRATION, "Promotion", "Removal"] },
  Rewind: { Waits: ["BackupUpload", "DiskExport"] },
  // Adding a volume must not block replication or mirror runs: it is hot-plugged only after they have copied it.
  VolumeChange: {
    Waits: ["Snapshot", "Backup", "Restore", ...MIGRATION, "Promotion", "VolumeChange"],
    Refused: ["Start"],
  },
  Arrival: { Waits: [...READERS, ...MIGRATION, "Removal", "VolumeChange"], Refused: ["Start", ...RESTORES] },
  Departure: { Waits: ["Mirror", "Backup", "VolumeChange"], Refused: ["Snapshot", ...RESTORES, "Removal"] },
  Handover: { Waits: ["VolumeChange"], Refused: RESTORES },
  Demotion: { Waits: ["VolumeChange"], Refused: RESTORES },
  Standby: { Refused: [...READERS, ...RESTORES, "VolumeChange"] },
  Activation: { Waits: [...READERS, ...RESTORES, "VolumeChange"] },
};

export interface Holder {
  readonly operation: Operation | State;
  /** A detail that lock messages append to the operation: an object's name, or a phrase such as `to n2`. */
  readonly name?: string | undefined;
  /** The node to which the operation sends the guest's data. Operations with the same target exclude each other. */
  readonly target?: string | undefined;
  /**
   * Set if this restore of a snapshot or backup repairs half-restored disks. A planned promotion of the peer site waits
   * for that repair, and so must not block it. A start also needs the repair, and so must not abort it.
   */
  readonly isRepair?: boolean | undefined;
  /** Whether the guest stays in sync until it has shut down for this relocation. */
  readonly keepsSession?: boolean;
  /** Whether this synchronous session cannot end at present, because its node has no quorum. */
  readonly lacksQuorum?: () => boolean;
}

export function conflictOf(holder: Holder, request: Holder & { readonly operation: Operation }): Conflict {
  if (request.isRepair && (holder.operation === "Handover" || holder.operation === "Demotion")) return "Runs";
  if (holder.isRepair && request.operation === "Start") return "Refused";
  // A guest that shuts down for a promotion stays in sync. If it is paused for its target, it must be able to rejoin.
  if (holder.operation === "Handover" && request.operation === "Synchronous") return "Runs";
  if (holder.operation === "Synchronous" && request.keepsSession) return "Runs";
  if (request.operation === "Synchronous" && holder.keepsSession) return "Runs";
  // A waiting request that aborts replication runs would block the final sync, which an isolated host's failover needs.
  if (holder.lacksQuorum?.() && conflictOf({ operation: "Replication" }, request) === "Aborts") return "Refused";
  if (holder.operation === "Synchronous") return OUT_OF_SYNC.includes(request.operation) ? "Aborts" : "Runs";
  if (request.operation === "Synchronous")
    return holder.operation in STATES || OUT_OF_SYNC.some((each) => each === holder.operation) ? "Waits" : "Runs";
  if (request.operation === "DiskRemoval") return BESIDE_REMOVAL.includes(holder.operation) ? "Runs" : "Refused";
  const isRun = holder.operation === "Replication" || holder.operation === "Mirror";
  if (request.operation === "VolumeSwitch") return isRun ? "Aborts" : "Waits";
  if (request.operation === "VolumeMove" && !BESIDE_MOVE.includes(holder.operation)) return "Waits";
  const row = CONFLICTS[holder.operation];
  const listed = (["Waits", "Refused", "Aborts"] as const).find((cell) => row[cell]?.includes(request.operation));
  return listed ?? (holder.target !== undefined && holder.target === request.target ? "Waits" : "Runs");
}

/** Describes a lock holder for messages, for example `backup web1-20260131`. */
export function describeHolder({ operation, name }: Holder): string {
  const label = { ...OPERATIONS, ...STATES }[operation];
  return name === undefined ? label : `${label} ${name}`;
}
