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
} as const;

/** States that hold a guest like an operation. They follow from objects and journals, so they survive a restart. */
export const STATES = {
  Arrival: "live migration",
  Departure: "migration",
  Handover: "handover",
  Standby: "standby copy",
  Activation: "promotion",
  UnfinishedSwitch: "storage move",
} as const;

export type Operation = keyof typeof OPERATIONS;
export type State = keyof typeof STATES;

/** What a request does about a holder. After `Aborts`, it waits until the holder has released its lock. */
export type Conflict = "Runs" | "Waits" | "Refused" | "Aborts";

type Row = Partial<Record<Exclude<Conflict, "Runs">, readonly Operation[]>>;

/** These take snapshots of the guest's disks. */
const READERS = ["Replication", "Mirror", "Snapshot", "Backup"] as const;
const RESTORES = ["RestoreDownload", "Restore"] as const;
/** Slow parts of a cutover, during which the guest still writes. */
const SHARED_CUTOVER = ["MigrationMemory", "MigrationShutdown"] as const;
export const MIGRATION = ["MigrationTransfer", ...SHARED_CUTOVER, "MigrationCutover"] as const;
/** These need the disks for themselves. */
const EXCLUSIVE = ["Restore", "MigrationCutover", "Promotion"] as const;
/** A storage move is dropped for these, and begins again afterwards. */
const BEFORE_MOVE = ["Lineage", ...RESTORES, ...MIGRATION, "Promotion"] as const;
/** A storage move begins only beside these. */
const BESIDE_MOVE: readonly string[] = ["Replication", "Mirror", "Backup", "BackupUpload", "VolumeChange"];
const SWITCH: Row = {
  Waits: [...READERS, "Restore", ...MIGRATION, "Promotion", "Removal", "VolumeChange", "VolumeMove"],
  Refused: ["Start", "Lineage", "RestoreDownload"],
};
/** Admits only jobs and mirrors, which the cutover can abort. */
const ONLY_RUNS: Row = {
  Waits: ["Snapshot", "Backup", "Promotion", "VolumeChange"],
  Refused: ["Start", ...RESTORES, ...MIGRATION, "Removal"],
};

/** A machine leaves its synchronous target for these, and joins again afterwards. */
const OUT_OF_SYNC: readonly Operation[] = [
  "Restore",
  ...MIGRATION,
  "Promotion",
  "VolumeChange",
  "VolumeMove",
  "VolumeMoveRestart",
  "VolumeSwitch",
];

/** By holder, what happens to each request. A request that is not listed runs. */
const CONFLICTS: Readonly<Record<Exclude<Operation, "Synchronous"> | State, Row>> = {
  // Snapshots wait, because those that exist are copied first.
  VolumeMove: { Waits: ["Snapshot", "VolumeMove"], Aborts: ["Start", ...BEFORE_MOVE] },
  VolumeMoveRestart: { Waits: ["Snapshot", "VolumeMove"], Refused: ["Start"], Aborts: BEFORE_MOVE },
  VolumeSwitch: SWITCH,
  UnfinishedSwitch: SWITCH,
  Start: { Waits: ["Promotion", "VolumeChange"], Refused: ["Start", "Lineage", ...RESTORES] },
  Lineage: { Waits: ["Restore", "Promotion", "VolumeChange"], Refused: ["Start", "Lineage"] },
  Replication: { Waits: ["Removal"], Aborts: EXCLUSIVE },
  Mirror: { Waits: ["Mirror", "Removal"], Aborts: EXCLUSIVE },
  Snapshot: { Waits: ["Snapshot", ...SHARED_CUTOVER, "Removal", ...EXCLUSIVE, "VolumeChange"] },
  Backup: { Waits: ["Backup", ...SHARED_CUTOVER, "Removal", ...EXCLUSIVE, "VolumeChange"] },
  BackupUpload: { Aborts: ["Rewind"] },
  RestoreDownload: { Waits: ["RestoreDownload"], Aborts: ["Start", ...MIGRATION, "Promotion"] },
  Restore: {
    Waits: [...READERS, ...MIGRATION, "Restore", "Promotion", "Removal", "VolumeChange"],
    Refused: ["Start", "Lineage"],
  },
  MigrationTransfer: { Refused: [...RESTORES, "MigrationTransfer", "Removal", "VolumeChange"], Aborts: ["Promotion"] },
  // The target gets no further snapshot, so only those may be taken that the next run replaces.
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
  Rewind: { Waits: ["BackupUpload"] },
  // Jobs and mirrors continue: the guest gets a volume only after a run that had it.
  VolumeChange: {
    Waits: ["Snapshot", "Backup", "Restore", ...MIGRATION, "Promotion", "VolumeChange"],
    Refused: ["Start"],
  },
  Arrival: { Waits: [...READERS, ...MIGRATION, "Removal", "VolumeChange"], Refused: ["Start", ...RESTORES] },
  Departure: { Waits: ["Mirror", "Backup", "VolumeChange"], Refused: ["Snapshot", ...RESTORES, "Removal"] },
  Handover: { Waits: ["VolumeChange"], Refused: RESTORES },
  Standby: { Refused: [...READERS, ...RESTORES, "VolumeChange"] },
  Activation: { Waits: [...READERS, ...RESTORES, "VolumeChange"] },
};

export interface Holder {
  readonly operation: Operation | State;
  /** Completes the operation's words in messages: the name of its object, or a phrase such as `to n2`. */
  readonly name?: string | undefined;
  /** The node that it sends to. Two transfers to one node never overlap. */
  readonly target?: string | undefined;
  /** A restore of disks that an interrupted restore has left mixed. A handover cannot end without it. */
  readonly isRepair?: boolean | undefined;
}

export function conflictOf(holder: Holder, request: Holder & { readonly operation: Operation }): Conflict {
  if (request.isRepair && holder.operation === "Handover") return "Runs";
  if (holder.operation === "Synchronous") return OUT_OF_SYNC.includes(request.operation) ? "Aborts" : "Runs";
  if (request.operation === "Synchronous")
    return holder.operation in STATES || OUT_OF_SYNC.some((each) => each === holder.operation) ? "Waits" : "Runs";
  const isRun = holder.operation === "Replication" || holder.operation === "Mirror";
  if (request.operation === "VolumeSwitch") return isRun ? "Aborts" : "Waits";
  if (request.operation === "VolumeMove" && !BESIDE_MOVE.includes(holder.operation)) return "Waits";
  const row = CONFLICTS[holder.operation];
  const listed = (["Waits", "Refused", "Aborts"] as const).find((cell) => row[cell]?.includes(request.operation));
  return listed ?? (holder.target !== undefined && holder.target === request.target ? "Waits" : "Runs");
}

/** For example `backup web1-20260131`. */
export function describeHolder({ operation, name }: Holder): string {
  const words = { ...OPERATIONS, ...STATES }[operation];
  return name === undefined ? words : `${words} ${name}`;
}
