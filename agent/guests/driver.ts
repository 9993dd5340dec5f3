import type { Guest } from "../../crds/index.ts";
import type { VolumeRef } from "../storage/index.ts";

/** Which guest: its namespace is its cluster. Neither part holds a dot. */
export interface GuestKey {
  readonly namespace: string;
  readonly name: string;
}

export interface NetworkDefinition {
  readonly name: string;
  readonly bridge: string;
  /** Derived from cluster, vmid and name when absent, so that it stays the same. */
  readonly macAddress?: string;
}

/** A QEMU machine. All names are names of files in the image folder of the host, never paths. */
export interface MachineDefinition {
  /** What the volume that it boots from is filled with when it is made. */
  readonly image?: string;
  readonly kernel?: string;
  readonly initrd?: string;
  readonly commandLine?: string;
  readonly networks?: readonly NetworkDefinition[];
  /** The QEMU guest agent runs inside. */
  readonly agent?: boolean;
}

/** The data needed to find a guest on a host. Exactly one of `machine` and `service` is set. */
export interface GuestProcess extends GuestKey {
  readonly machine?: object;
  readonly service?: { readonly unit: string };
}

/** The full definition of a guest for its host. */
export interface GuestDefinition extends GuestProcess {
  /** The uid of the Guest object. The guest's volumes carry it. */
  readonly uid?: string;
  readonly vmid: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly volumes: readonly (VolumeRef & { readonly sizeBytes: number; readonly bootOrder?: number })[];
  readonly machine?: MachineDefinition;
}

/** `Unknown`: the state could not be determined. To avoid a second start, treat it as running. Silence alone never makes a guest `Stopped`. */
export type GuestState = "Running" | "Paused" | "Starting" | "Stopping" | "Stopped" | "Unknown";

export interface GuestStatus {
  readonly state: GuestState;
  readonly pid?: number;
  /** RFC 3339, whole seconds. */
  readonly startedAt?: string;
  /** The reason, if there is more to say: how the guest ended, or what did not answer. */
  readonly message?: string;
}

export interface StopOptions {
  /** How long the guest may take to shut itself down; 0: it is ended at once. */
  readonly timeoutSeconds: number;
  readonly signal?: AbortSignal;
}

/** Ends a hold. May return a sentence for the log on how the guest was held. Errors: `NotResumed`, `SnapshotsTooSlow`. */
export type LetGo = () => Promise<string | undefined> | Promise<void>;

/** How the guests of one driver look in the API. Pure: finding a guest's definition needs no host. */
export interface GuestShape {
  /** The data needed to find the guest on a host. Undefined for guests of other drivers. */
  process(guest: Guest, namespace: string): GuestProcess | undefined;
  /** The driver's own part of the guest's definition. Undefined for guests of other drivers. */
  definition(guest: Guest): Pick<GuestDefinition, "machine" | "service"> | undefined;
}

/** The guests that a driver finds, or expects, on this host. */
export interface Suspects {
  /** Guests whose state on this host must be checked. */
  readonly ask: readonly GuestProcess[];
  /** Names of running guests without a Guest object. */
  readonly nameless: readonly string[];
}

/** Runs guests of one kind as units of the host: they outlive the agent. */
export interface GuestDriver {
  /** Whether this driver runs the guest. */
  runs(guest: GuestProcess): boolean;

  /** The states of the guests, in their order, from a single query. Never throws: a state that can't be determined is `Unknown`. */
  states(guests: readonly GuestProcess[]): Promise<GuestStatus[]>;

  /**
   * Starts the guest and resolves when it runs. A running guest is left alone. Call it only on the node that owns the guest, with the guest's
   * lock held. Errors: `DataMissing`, `NotWritable`, `StorageMissing`, `ImageMissing`, `InvalidDefinition`, `Locked`, `StartFailed`.
   * @param launch called when everything is ready, right before the process starts. If it throws, the start ends.
   */
  start(guest: GuestDefinition, signal?: AbortSignal, launch?: () => Promise<void>): Promise<void>;

  /** Resolves only when the guest is certainly gone. Errors: `StopFailed`, `UnitUnknown`. */
  stop(guest: GuestDefinition, options: StopOptions): Promise<void>;

  /**
   * Keeps the guest from writing until the returned function is called, or for about a second. Waits for other holds of the guest. Does nothing
   * for a stopped guest.
   * @param level `Freeze`: as well as it can, for one atomic snapshot. `Pause`: for certain, or this or the returned function throws.
   */
  quiesce(guest: GuestDefinition, level: "Freeze" | "Pause"): Promise<LetGo>;

  /** Whether `quiesce` with `Pause` works for a running guest. */
  readonly canPause: boolean;

  /** In what way started guests are less confined than they should be. Empty: they are fully confined. */
  readonly confinement?: { readonly problem?: string } | undefined;

  /** The image that the volume to boot from is filled with when it is made; undefined: none. */
  image?(guest: GuestDefinition): string | undefined;

  /** The unit of the host that the guest's processes are in. */
  unit(guest: GuestProcess): string;

  /** Why this guest can never run here, whatever its unit does. Undefined: it can. */
  conflict?(guest: Guest): string | undefined;

  /**
   * Finds the guests that may run here, whether they are bound to this node or not. @throws QuorateError UnitUnknown when the host can't say it
   * @param guests all guests of the cluster, without those that another driver has found here
   */
  suspects(guests: readonly Guest[], namespace: string, node: string): Promise<Suspects>;

  /** Units that may have a process of these guests, or of other guests of the namespace. @throws UnitUnknown */
  runningUnits(namespace: string, guests: readonly GuestProcess[]): Promise<string[]>;

  /** Units of all guests of this host, of all namespaces, that may have a process. Needs no knowledge of the cluster. @throws UnitUnknown */
  remaining(): Promise<string[]>;

  /** Stops all guests that would not end by themselves with the host. Tries all of them, then throws the first failure. */
  stopAll?(timeoutSeconds: number): Promise<void>;

  /** Resumes guests that a snapshot left paused or frozen. @returns their names */
  resumeForgotten?(): Promise<string[]>;

  /** Regular maintenance, such as cutting logs that have grown. */
  upkeep?(): Promise<void>;
}
