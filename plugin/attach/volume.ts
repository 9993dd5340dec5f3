/** Builds the `spec.volumes` entry with which `--attach-to` restores old data as an extra volume of a Guest. Pure. */
import {
  type ClusterStorage,
  type Guest,
  type GuestSpec,
  type GuestVolume,
  isNewVolume,
  type VolumeSource,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { usageError } from "../shared/failures.ts";

export interface VolumeFlags {
  readonly volumeName?: string;
  readonly mountPath?: string;
  readonly storage?: string;
}

/** One volume of a backup, a snapshot or a recovery point. */
export interface SourceVolume {
  /** The kind and name of the backup, snapshot or recovery point, for messages. */
  readonly what: string;
  readonly source: VolumeSource;
  readonly volume: string;
  /** The spec of the guest that the volume comes from, if known. */
  readonly spec: GuestSpec | undefined;
  /** The nodes that can read the backup, snapshot or recovery point; undefined means all. */
  readonly nodeNames: readonly string[] | undefined;
}

export function sizeOf({ spec, volume }: SourceVolume): string | undefined {
  return spec?.volumes?.find(({ name }) => name === volume)?.size;
}

/** Builds the volume that receives the restored data. @throws QuorateError if the guest cannot take it */
export function newVolume(
  guest: Guest,
  storages: readonly ClusterStorage[],
  offer: SourceVolume,
  flags: VolumeFlags,
): GuestVolume {
  const { container, volumes = [] } = guest.spec;
  const subject = `Guest "${guest.metadata.name}"`;
  requireKind(guest, offer);
  const node = requireNode(guest, offer);
  const [first] = volumes;
  if (first === undefined && container === undefined)
    throw new QuorateError(
      "NotSupported",
      `${subject} has no volume, and would boot from this one; choose another guest`,
    );
  const name = nameOf(guest, offer, flags);
  if (!isNewVolume(guest, name))
    throw new QuorateError("DataMissing", `the status of ${subject} does not list its volumes; start it first`);
  if (container === undefined && flags.mountPath !== undefined)
    throw usageError(`${subject} is a machine, which mounts its disks itself; omit --mount-path`);
  const { mountPath = `/mnt/${name}`, storage: storageName = first?.storageName ?? "" } = flags;
  const other = container && volumes.find((each) => each.mountPath === mountPath);
  if (other !== undefined)
    throw new QuorateError(
      "NameTaken",
      `${subject} has volume "${other.name}" at ${mountPath}; choose another --mount-path`,
    );
  const usable = storages
    .filter(({ nodeNames, type }) => nodeNames?.includes(node) !== false && !(container && type === "Directory"))
    .map((storage) => storage.name);
  if (!usable.includes(storageName))
    throw new QuorateError(
      "StorageMissing",
      `${node} has no storage "${storageName}" that ${subject} can use; choose one with --storage: ${usable.join(", ")}`,
    );
  const place = container === undefined ? diskSettings(guest.spec) : { mountPath };
  const replicate = volumes.some((each) => each.replicate);
  // If the size is unknown, 1Mi is a placeholder until `awaitFill` sets the size that the agent reports.
  return { name, storageName, size: sizeOf(offer) ?? "1Mi", replicate, source: offer.source, ...place };
}

/**
 * The copy has the UUIDs and labels of its original, so it is read-only, lest a machine boot from it and write there.
 * Windows instead keeps such a disk offline, and must write to it to set it online.
 */
function diskSettings({ machine, volumes }: GuestSpec): Pick<GuestVolume, "bus" | "readOnly"> {
  // The guest has a driver for the bus of its first disk, but a SATA disk cannot be read-only.
  const bus = volumes?.[0]?.bus;
  if (machine?.operatingSystem === "Windows") return { ...(bus && { bus }) };
  return { ...(bus === "SCSI" && { bus }), readOnly: true };
}

function requireKind({ metadata, spec }: Guest, offer: SourceVolume): void {
  const kindOf = ({ machine, container }: GuestSpec) => (machine ? "machine" : container ? "container" : "service");
  const [own, wanted] = [kindOf(spec), offer.spec && kindOf(offer.spec)];
  if (own === "service")
    throw new QuorateError("NotSupported", `Guest "${metadata.name}" is a service; choose a machine or a container`);
  if (wanted === undefined || wanted === own || (wanted === "service" && own === "machine")) return;
  const needed = wanted === "container" ? "container" : "machine";
  throw new QuorateError(
    "NotSupported",
    `${offer.what} is of a ${wanted}, and Guest "${metadata.name}" is a ${own}; attach it to a ${needed}`,
  );
}

function requireNode({ metadata: { name, namespace }, status }: Guest, { what, nodeNames }: SourceVolume): string {
  const node = status?.nodeName;
  if (node === undefined)
    throw new QuorateError(
      "DataMissing",
      `Guest "${name}" has no node yet; see kubectl quorate why ${name} -n ${namespace}`,
    );
  if (nodeNames?.includes(node) !== false) return node;
  const remedy =
    nodeNames[0] === undefined
      ? "choose another"
      : `attach it to a guest there, or first: kubectl quorate migrate ${name} ${nodeNames[0]} -n ${namespace}`;
  throw new QuorateError(
    "DataMissing",
    `Guest "${name}" is on ${node}, and ${what} is available on ${nodeNames.join(", ") || "no node"}; ${remedy}`,
  );
}

/** Chooses an unused name for the new volume. A removed volume keeps its disk, so its name stays taken. */
function nameOf({ metadata, spec, status }: Guest, { volume }: SourceVolume, { volumeName }: VolumeFlags): string {
  const known = [spec.volumes, status?.volumes, status?.volumeSources].flatMap(
    (list) => list?.map(({ name }) => name) ?? [],
  );
  if (volumeName !== undefined) {
    // The user finds the disk by its serial number, which has the first 20 characters of its name.
    const taken = known.find((name) => name.slice(0, 20) === volumeName.slice(0, 20));
    if (taken === undefined) return volumeName;
    const hint = taken === volumeName ? "" : ", which differs in its first 20 characters";
    const message = `Guest "${metadata.name}" has or had a volume "${taken}"; choose another --volume-name${hint}`;
    throw new QuorateError("NameTaken", message);
  }
  // Keep the volume's name within 20 characters: the disk's serial number is cut to that length, and must be unique.
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? "" : `-${number}`;
    const name = `restored-${volume}`.slice(0, 20 - suffix.length).replace(/-+$/, "") + suffix;
    if (!known.includes(name)) return name;
  }
}
