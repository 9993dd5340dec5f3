/** Creates the disk of one volume from its `source`. */
import {
  GUEST_SNAPSHOTS,
  type Guest,
  RECOVERY_POINTS,
  type VolumeSource,
  withoutSources,
} from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type GuestDefinition, guestDefinition } from "../../guests/drivers/index.ts";
import type { Host } from "../../host/index.ts";
import type { StorageDriver, VolumeRef } from "../../storage/drivers/index.ts";
import type { SnapshotParts } from "./parts.ts";
import { vmidOfSet } from "./records.ts";
import { ZVOL_BLOCK_BYTES } from "./sources.ts";

const MIB = 2 ** 20;
const MEASURE_MS = 3_600_000;

interface Offered {
  readonly name: string;
  readonly sizeBytes: number;
}

export interface VolumeOrder {
  readonly guest: Guest;
  readonly ref: GuestDefinition["volumes"][number];
  readonly source: VolumeSource;
  readonly signal: AbortSignal;
  /** Throws a QuorateError unless the backup or snapshot has the requested volume, and its data fit the new one. */
  readonly check: (offered: readonly Offered[], areFileSystems: boolean) => void;
  readonly onProgress: (bytes: number, totalBytes: number) => void;
}

export interface FillParts extends Pick<SnapshotParts, "node" | "namespace" | "host" | "client" | "storages" | "sets"> {
  readonly volumeFromBackup: (order: VolumeOrder) => Promise<void>;
}

export class VolumeTooSmall extends QuorateError {
  readonly requiredSize: string;

  constructor(bytes: number) {
    const requiredSize = `${Math.ceil(bytes / MIB)}Mi`;
    super("ImageTooLarge", `its source does not fit; raise its size to ${requiredSize}`);
    this.requiredSize = requiredSize;
  }
}

/** Builds the definition of a volume with a `source`, which `guestDefinition` omits until its data has been copied. */
export function definitionOfVolume(guest: Guest, name: string, namespace: string): VolumeOrder["ref"] {
  const spec = { ...guest.spec, volumes: withoutSources(guest.spec.volumes ?? []) };
  const ref = guestDefinition({ ...guest, spec }, namespace).volumes.find(({ volume }) => volume === name);
  if (ref === undefined) throw new TypeError(`the spec has no volume "${name}"`);
  return ref;
}

/**
 * Checks that the `source` has the named volume, of the right type and no larger than the new volume.
 * @throws QuorateError DataMissing, NotSupported; VolumeTooSmall
 */
export function requireFit(
  { ref, source }: Pick<VolumeOrder, "ref" | "source">,
  offered: readonly Offered[],
  areFileSystems: boolean,
): void {
  const { sizeBytes } = offered.find(({ name }) => name === (source.volumeName ?? name)) ?? lacks(source, offered);
  if (areFileSystems !== (ref.fileSystem !== undefined)) {
    const [what, kind] = areFileSystems ? ["file system", "container"] : ["disk", "machine"];
    throw new QuorateError("NotSupported", `its source is the ${what} of a ${kind}; attach it to a ${kind}`);
  }
  if (sizeBytes > Math.ceil(ref.sizeBytes / ZVOL_BLOCK_BYTES) * ZVOL_BLOCK_BYTES) throw new VolumeTooSmall(sizeBytes);
}

function lacks({ volumeName }: VolumeSource, offered: readonly { name: string }[]): never {
  const names = offered.map(({ name }) => name).join(", ");
  throw new QuorateError("DataMissing", `its source has no volume "${volumeName}"; choose one of ${names}`);
}

/**
 * Creates a volume's disk from the backup, recovery point or snapshot in its `source`.
 * @param opening called before a snapshot is opened for reading, to record it for cleanup after a crash
 */
export async function fillVolume(
  parts: FillParts,
  order: VolumeOrder,
  opening: (from: VolumeRef) => Promise<unknown>,
): Promise<void> {
  const { backup, snapshotName, recoveryPointName } = order.source;
  if (backup !== undefined) return parts.volumeFromBackup(order);
  if (recoveryPointName !== undefined) return copy(parts, order, await openPoint(parts, recoveryPointName));
  if (snapshotName === undefined)
    throw new QuorateError("NotSupported", "this agent does not know such a source; upgrade it");
  const { from, name } = await findSnapshot(parts, snapshotName, order.source);
  const user = readerOf(order.guest.metadata.uid ?? "");
  await opening(from);
  try {
    for (const path of (await parts.sets.open({ name, volumes: [from] }, user)).values())
      await copy(parts, order, path);
  } finally {
    await parts.sets.close([from], user);
  }
}

export function readerOf(guestUid: string): string {
  return `fill-${guestUid.slice(0, 8)}`;
}

/** The driver of a storage on this node. @throws QuorateError StorageMissing */
export function storageHere({ storages, node }: FillParts, name: string): StorageDriver {
  const storage = storages.of(name);
  if (storage !== undefined) return storage;
  throw new QuorateError("StorageMissing", `storage "${name}" is not on ${node}; choose one that is`);
}

async function findSnapshot(
  { client, namespace, node, sets, storages }: FillParts,
  name: string,
  source: VolumeSource,
) {
  const { status = {} } = (await client.get(GUEST_SNAPSHOTS, { namespace, name })) ?? {};
  const { snapshotName = "", volumes = [], nodeNames = [] } = status;
  const vmid = vmidOfSet(snapshotName);
  if (vmid === undefined)
    throw new QuorateError("DataMissing", `GuestSnapshot "${name}" does not exist or is not taken; choose another`);
  const volume = volumes.find((each) => each.name === source.volumeName) ?? lacks(source, volumes);
  const from = { vmid, volume: volume.name, storage: volume.storageName };
  const here = storages.of(from.storage) === undefined ? [] : await sets.list([from]);
  if (here.some((set) => set.name === snapshotName)) return { from, name: snapshotName };
  throw new QuorateError(
    "DataMissing",
    `GuestSnapshot "${name}" is not on ${node}; move the guest to a node that has it: ${nodeNames.join(", ") || "none"}`,
  );
}

/** Opens a recovery point for reading, and returns its path. The RecoveryPoint reconciler closes it after use. */
async function openPoint(parts: FillParts, name: string): Promise<string> {
  const { client, namespace, node } = parts;
  const { location } = (await client.get(RECOVERY_POINTS, { namespace, name }))?.spec ?? {};
  if (location !== undefined && location.node !== node)
    throw new QuorateError("DataMissing", `RecoveryPoint "${name}" is on ${location.node}; move the guest there`);
  const recoveryPoints = location && storageHere(parts, location.storage).recoveryPoints;
  if (location === undefined || !(await recoveryPoints?.list())?.some((point) => point.name === location.branch))
    throw new QuorateError("DataMissing", `RecoveryPoint "${name}" does not exist; choose another`);
  return (await recoveryPoints?.open(location.branch))?.path ?? "";
}

async function copy(parts: FillParts, order: VolumeOrder, image: string): Promise<void> {
  const { guest, ref, source, signal } = order;
  const { isFolder, bytes } = await measure(parts.host, image, signal);
  // If a container's files exceed the volume, ask the user for twice their size, to allow for storage overhead.
  const needed = isFolder && bytes > ref.sizeBytes ? 2 * bytes : bytes;
  order.check([{ name: source.volumeName ?? "", sizeBytes: needed }], isFolder);
  signal.throwIfAborted();
  await storageHere(parts, ref.storage).ensureVolume(ref, {
    sizeBytes: isFolder ? ref.sizeBytes : Math.max(ref.sizeBytes, bytes),
    image,
    guest: guest.metadata.uid ?? "",
    fileSystem: ref.fileSystem,
  });
}

async function measure(host: Host, path: string, signal: AbortSignal) {
  const ask = async (command: string, ...args: string[]) =>
    (await host.run(command, [...args, path], { timeoutMs: MEASURE_MS, signal })).stdout;
  const [size, type] = (await ask("stat", "-L", "-c", "%s:%F", "--")).trim().split(":");
  if (type === "directory") return { isFolder: true, bytes: Number.parseInt(await ask("du", "-sxB1", "--"), 10) };
  return { isFolder: false, bytes: Number(type?.startsWith("block") ? await ask("blockdev", "--getsize64") : size) };
}
