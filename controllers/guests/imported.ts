/**
 * An imported machine is placed only on the node with its newest disks, after a user confirms that its previous
 * hypervisor has stopped it. Pure.
 */
import { type ClusterNode, decidedOf, type FoundDisk, type Guest, type GuestVolume } from "../../crds/index.ts";

export interface ImportObstacle {
  readonly reason: "NotAdopted" | "PlaceUnclear";
  readonly message: string;
}

/** Why an imported guest cannot be placed yet, or undefined. Call it after all live hosts have reported. */
export function importObstacle(guest: Guest, nodes: readonly ClusterNode[]): ImportObstacle | undefined {
  const { source, volumes = [] } = guest.spec;
  if (source?.importedFrom === undefined) return undefined;
  const adopted = volumes.filter(({ image }) => image === undefined);
  const [problem] = adopted.flatMap((volume) => problemOf(guest, volume, nodes) ?? []);
  if (problem !== undefined) return { reason: "PlaceUnclear", message: problem };
  if (decidedOf(guest) === "Adopt") return undefined;
  const { name, namespace = "" } = guest.metadata;
  const disks = adopted.length === 0 ? "" : ` ${describeImport(guest, adopted, nodes)}`;
  const message = `it may still run under ${source.importedFrom}. Shut it down there, see that nothing starts it again, and confirm that: kubectl quorate adopt ${name} -n ${namespace}.${disks}`;
  return { reason: "NotAdopted", message };
}

/** Describes the disks to import from another hypervisor, and warns of hosts that were not checked for newer ones. */
function describeImport(guest: Guest, volumes: readonly GuestVolume[], nodes: readonly ClusterNode[]): string {
  const { metadata, spec } = guest;
  const disks = nodes.find((node) => node.metadata.name === spec.initialNodeName)?.status?.sought?.disks ?? [];
  const described = volumes.map((volume) => {
    const { snapshotTime, modified } = disks.find((disk) => isDiskOf(guest, volume, disk)) ?? {};
    const age =
      snapshotTime === undefined ? "" : ` (last snapshot ${snapshotTime}${modified ? ", written since" : ""})`;
    return `${nameOf(guest, volume)}${age}`;
  });
  const isUsed = (storage: string) => volumes.some(({ storageName }) => storageName === storage);
  const silent = nodes
    .filter(
      ({ status: { sought } = {} }) =>
        !sought?.guestUids?.includes(metadata.uid ?? "") || sought.missingStorages?.some(isUsed),
    )
    .map((node) => node.metadata.name);
  const doubt =
    silent.length === 0
      ? ""
      : ` ${silent.join(", ")} could not be asked: if the machine last ran there, these are old replicas.`;
  return `It then takes ${described.join(", ")} on ${spec.initialNodeName} as its own.${doubt}`;
}

function isDiskOf({ spec }: Guest, { name, storageName }: GuestVolume, disk: FoundDisk): boolean {
  return disk.vmid === spec.vmid && disk.volume === name && disk.storageName === storageName;
}

function problemOf(guest: Guest, volume: GuestVolume, nodes: readonly ClusterNode[]): string | undefined {
  const { vmid, initialNodeName: home } = guest.spec;
  if (vmid === undefined || home === undefined)
    return `volume "${volume.name}" has no image, so an existing disk is adopted for it; select it with spec.vmid and spec.initialNodeName`;
  const isIt = (disk: FoundDisk) => isDiskOf(guest, volume, disk);
  const found = nodes.flatMap(({ metadata, status }) =>
    (status?.sought?.disks ?? []).filter(isIt).map((disk) => ({ node: metadata.name, ...disk })),
  );
  const name = nameOf(guest, volume);
  const own = found.find(({ node }) => node === home);
  if (own === undefined)
    return `${home} has no ${name} in storage "${volume.storageName}"; import the pool or rename the dataset there, correct spec.initialNodeName, or give the volume an image`;
  // Refuse to import an outdated replica. Writes or later snapshots on another node's disk suggest that the machine
  // last ran there, and not on `spec.initialNodeName`.
  const newer = found.find(
    ({ node, modified, snapshotTime = "" }) =>
      node !== home && (modified === true || snapshotTime > (own.snapshotTime ?? "")),
  );
  return (
    newer &&
    `${name} on ${newer.node} may be newer than on ${home}: it has writes or snapshots that no replica would have. If the machine last ran there, set spec.initialNodeName to ${newer.node}; otherwise rename that dataset`
  );
}

function nameOf({ spec }: Guest, { name }: GuestVolume): string {
  return `vm-${spec.vmid}-${name}`;
}
