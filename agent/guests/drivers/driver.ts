import type { Guest, GuestHardware, GuestVolume } from "../../../crds/index.ts";
import type { FileSystem, VolumeRef } from "../../storage/drivers/index.ts";
import type { ConsoleAccess } from "./console-access.ts";
import type { GuestKey } from "./names.ts";

export type { GuestKey } from "./names.ts";

/** The data needed to find a guest on a host. */
export interface GuestProcess extends GuestKey {
  readonly driver: string;
  /** The systemd unit that contains the guest's processes. */
  readonly unit: string;
}

export interface VolumeDefinition
  extends VolumeRef,
    Pick<GuestVolume, "bootOrder" | "bus" | "image" | "limits" | "readOnly"> {
  readonly sizeBytes: number;
  /** Set if the volume holds UEFI variables or TPM state. It is not a guest disk, and is sized to fit that state. */
  readonly isState?: true;
  /** The volume may be a copy-on-write clone of its image. Set for guests of a template, which share images. */
  readonly mayClone?: true;
  /** Set if the volume is a container's file system instead of a disk. */
  readonly fileSystem?: FileSystem;
}

/** The full definition of a guest for its host. Only its driver reads `spec`. */
export interface GuestDefinition<Spec = unknown> extends GuestProcess {
  /** The uid of the Guest object. It is recorded on the guest's volumes, to identify their owner. */
  readonly uid?: string;
  readonly vmid: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly cpuWeight?: number;
  /**
   * Set if the guest has an I/O limit or CPU weight. The definition saved for a running guest keeps this flag, so that
   * the driver still lifts the limits after the last one is removed from the spec.
   */
  readonly hasLimits?: true;
  readonly volumes: readonly VolumeDefinition[];
  readonly spec: Spec;
}

/** Converts a Guest object into the process identity and the spec that one driver works with. Pure. */
export interface GuestShape<Spec = unknown> {
  /** The guest's name, driver and systemd unit. Undefined if the Guest uses another driver. */
  process(guest: Guest, namespace: string): GuestProcess | undefined;
  spec(guest: Guest): Spec;
}

/** Treat `Unknown` as running, to avoid a second start. An unresponsive guest is never assumed `Stopped`. */
export type GuestState = "Running" | "Paused" | "Starting" | "Stopping" | "Stopped" | "Unknown";

/** Why a guest does not work: a reason for its Ready condition, and a message with cause and remedy. */
export interface GuestFault {
  readonly reason: string;
  readonly message: string;
}

export interface GuestStatus {
  readonly state: GuestState;
  readonly pid?: number;
  /** When the guest's process started by the host's clock, in RFC 3339 with whole seconds. */
  readonly startedAt?: string;
  /** Details of the state: how the guest exited, or what did not respond. */
  readonly message?: string;
  /** With `Paused`, what the guest waits for or why it is about to be killed. With `Stopped`, why it failed. */
  readonly fault?: GuestFault;
  /** Why QEMU does not respond. `Waits`: a cause on the host, such as a slow disk. `Hangs`: no such cause is known. */
  readonly unresponsive?: "Hangs" | "Waits";
}

/** The result of reconciling a running guest. */
export interface GuestDetails {
  /** Fields of the spec whose change waits for the next start. */
  readonly pendingChanges: readonly string[];
  /** The guest's IP addresses, IPv4 first. */
  readonly addresses: readonly string[];
  /** Whether the QEMU guest agent responds. Absent if none is configured. */
  readonly agentAnswers?: boolean;
  /** A problem with the guest's host-side setup, such as a missing bridge, that could not be repaired. */
  readonly fault?: GuestFault;
  /** Why a live change of the spec, such as a hot-plug, is not in effect. The guest still works. */
  readonly obstacle?: GuestFault;
  /** The new value for `Guest.status.hardware`, if the machine's devices changed while it ran. */
  readonly hardware?: GuestHardware;
  /** The volumes to hot-plug. Absent if the guest's volumes can only change at a start. */
  readonly volumes?: VolumeChanges;
}

/** The names of a running guest's attached volumes, and of the volumes to hot-add and hot-remove. */
export interface VolumeChanges {
  readonly attached: readonly string[];
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/**
 * Attaches and detaches a running guest's volumes. Call it with the guest's lock held. A call does nothing during a
 * snapshot, so repeat it until `GuestDriver.reconcile` stops listing the change.
 */
export interface HotPlug<Spec = unknown> {
  attach(guest: GuestDefinition<Spec>, disk: Disk): Promise<void>;
  /** Hot-unplugs a volume. @returns false until the guest's operating system has released it */
  detach(guest: GuestDefinition<Spec>, volume: string): Promise<boolean>;
}

/** The QEMU block jobs that copy a running machine's disks to another storage of the same host. */
export interface DiskMirrors extends Disposable {
  /** Starts tracking the blocks that the guest writes, so that the later disk copy (`start`) needs only those. */
  hold(volumes: readonly string[], signal: AbortSignal): Promise<void>;
  start(disks: readonly Disk[]): Promise<void>;
  /** How far each volume is copied to its new disk. @throws QuorateError if a copy job has failed */
  progress(): Promise<ReadonlyMap<string, { readonly leftBytes: number; readonly totalBytes: number }>>;
  /** Resolves when the disks on the new storage have all data of the old disks. The machine must be paused. */
  drain(signal: AbortSignal): Promise<void>;
  /** Pauses the machine, and switches it to all new disks atomically. Call `DiskSwitcher.resume` even on failure. */
  switchOver(signal: AbortSignal): Promise<void>;
}

/** Switches a running machine to other disks. Call it with the guest's lock held. */
export interface DiskSwitcher {
  /** The volumes that can move to another storage while the machine runs, with their present sizes in bytes. */
  volumes(guest: GuestKey): Promise<ReadonlyMap<string, number>>;
  /** Begins a live move of disks. @param id identifies the attempt: up to ten lower-case letters and digits */
  open(guest: GuestKey, id: string): Promise<DiskMirrors>;
  /** Removes the copy jobs of disk move `id`. Idempotent. @returns whether the machine uses the new disks */
  settle(guest: GuestKey, id: string): Promise<boolean>;
  /** Resumes a machine that was paused to switch disks. @param storages the new storage of each switched volume */
  resume(guest: GuestKey, storages: Readonly<Record<string, string>>): Promise<void>;
}

export type DeviceNumber = readonly [major: number, minor: number];

/** A volume that is active on this host. */
export interface Disk {
  readonly volume: string;
  readonly path: string;
  /** Whether to open the disk with O_DIRECT. */
  readonly direct: boolean;
  /** The block device's number. Absent for a regular file. */
  readonly device?: DeviceNumber;
}

/** The host paths of a machine's read-only media: CD images and the cloud-init seed disk. */
export interface Media {
  /** Image paths by CD drive name. A drive without an entry is empty. */
  readonly cds?: Readonly<Record<string, string>>;
  /** The seed disk of cloud-init. */
  readonly seed?: string;
}

export interface StartOptions {
  /** The host's block device or path for each of the guest's volumes. */
  readonly disks: readonly Disk[];
  readonly media?: Media;
  readonly signal?: AbortSignal;
  /** Keeps the machine paused until it is joined to its synchronous copy. */
  readonly isHeld?: boolean;
  /** Called just before the process starts, with its virtual hardware. Throwing aborts the start. */
  readonly beforeLaunch?: (hardware?: GuestHardware) => Promise<void>;
}

export interface StopOptions {
  /** How long the guest may take to shut down. With 0, it is killed at once, and with Infinity never. */
  readonly timeoutSeconds: number;
  /** Called if the guest is killed instead of shutting down. */
  readonly onKill?: () => void;
  readonly signal?: AbortSignal;
}

export interface ReconcileOptions {
  /** Grows a volume on its storage to the defined size. */
  readonly grow: (volume: VolumeDefinition) => Promise<void>;
  /** The host path of a guest image, such as a CD. @throws if the image is not yet available on this host */
  readonly image: (name: string) => Promise<string>;
  /** Whether to reset a crashed machine (QMP `system_reset`) instead of killing it. Set if HA would not restart it. */
  readonly resetsFailed: boolean;
  /** Keep network interfaces that the Guest's spec lacks, because the spec is outdated. */
  readonly keepsDevices?: boolean;
}

/** The result of a driver's search for guests that may be running on this host. */
export interface CandidateGuests {
  /** The guests that may have a process on this host, to be queried with `GuestDriver.states`. */
  readonly ask: readonly GuestProcess[];
  /** Names of running guests without a Guest object. */
  readonly withoutObject: readonly string[];
}

/** The consistency that quiescing a guest achieved for a snapshot. */
export interface QuiesceResult {
  /** `Frozen`: the guest's file systems were frozen, so are clean. `Crash`: its disks are as after a power cut. */
  readonly consistency: "Frozen" | "Crash" | "Stopped";
  readonly note?: string;
  /** The freeze of the guest's file systems failed or timed out, and may still block its writes. */
  readonly isFreezeUnfinished?: true;
}

/** Resumes a guest that was quiesced for a snapshot. Errors: `NotResumed`, `SnapshotsTooSlow`. */
export type ReleaseHold = () => Promise<QuiesceResult | undefined> | Promise<void>;

/** Pauses or freezes running guests for snapshots. */
export interface Quiescer<Spec> {
  /**
   * Blocks the guest's writes for a snapshot, until the returned function is called or about a second has passed. Calls
   * for one guest are serialized. Does nothing for a stopped guest.
   * @param level `Freeze` is best effort. With `Pause`, `hold` or the returned function throws unless writes were
   * blocked the whole time.
   * @param how `Unfrozen` pauses a machine without asking its guest agent to freeze the file systems first
   */
  hold(guest: GuestDefinition<Spec>, level: "Freeze" | "Pause", how?: "Unfrozen"): Promise<ReleaseHold>;
  /** Resumes the guest if a snapshot left it paused or frozen. Returns whether it did. */
  resumeForgotten(guest: GuestKey): Promise<boolean>;
}

/** What a volume is filled with when it is made: an image by its name, or a file of the host. */
export type VolumeContent = { readonly image: string } | { readonly file: string };

/** Runs guests of one kind in systemd units, which outlive the agent. Optional members are extra capabilities. */
export interface GuestDriver<Spec = unknown> {
  readonly name: string;

  /**
   * All guests of this host, of all namespaces, that may have a process. Needs no knowledge of the cluster.
   * @throws UnitUnknown
   */
  running(): Promise<GuestProcess[]>;

  /**
   * Finds the guests that may have a process here, whether or not they are bound to this node.
   * @param guests the cluster's guests, except any that another driver has found here
   * @throws QuorateError UnitUnknown if the host cannot be queried
   */
  findCandidates(guests: readonly Guest[], namespace: string, node: string): Promise<CandidateGuests>;

  /** The guests' states, in order, from one query. Never throws: an undetermined state is `Unknown`. */
  states(guests: readonly GuestProcess[]): Promise<GuestStatus[]>;

  /**
   * Starts the guest and resolves when it runs. A running guest is left alone. Call it only on the node that owns the
   * guest, with the guest's lock held. Errors: `ImageMissing`, `InvalidDefinition`, `Locked`, `StartFailed`.
   * QEMU and libvirt inherit it from `MachineLifecycle`, which calls their `launch`.
   */
  start(guest: GuestDefinition<Spec>, options: StartOptions): Promise<void>;

  /** Resolves only when the guest is certainly gone. Errors: `StopFailed`, `UnitUnknown`. */
  stop(guest: GuestProcess, options: StopOptions): Promise<void>;

  /** Pauses or freezes guests for snapshots. Without it, a guest's volumes must be snapshotted atomically. */
  readonly quiesce?: Quiescer<Spec>;

  readonly console?: ConsoleAccess;

  readonly hotPlug?: HotPlug<Spec>;

  /** Moves a running guest's volumes to another storage. Without it, the guest must be stopped for a move. */
  readonly switcher?: DiskSwitcher;

  /** Set if the host's normal shutdown already stops this driver's guests gracefully. */
  readonly stopsWithHost?: true;

  /** `problem` describes how the guests' sandbox is weaker than intended. It is absent with full confinement. */
  readonly confinement?: { readonly problem?: string } | undefined;

  /** The initial content of a new volume, or undefined for an empty one. */
  content?(guest: GuestDefinition<Spec>, volume: string): Promise<VolumeContent | undefined>;
  /** Validates a volume that never had a disk. @throws QuorateError InvalidDefinition */
  checkNewVolume?(guest: GuestDefinition<Spec>, volume: string): void;

  /** Applies definition changes that need no restart to a running guest, and repairs its host-side setup. */
  reconcile?(guest: GuestDefinition<Spec>, options: ReconcileOptions): Promise<GuestDetails>;

  /** An error message if the guest can never run here, as when another Guest owns its systemd unit. */
  conflict?(guest: Guest): string | undefined;

  /** Periodic maintenance, such as truncating large logs. */
  upkeep?(): Promise<void>;

  /** Closes the driver's connections to guests, which keep running. */
  close?(): void;
}
