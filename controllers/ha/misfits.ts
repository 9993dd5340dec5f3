/** Guests that no node can run as they are defined. Pure. */
import {
  awaitsSource,
  byAge,
  bytesOf,
  type Guest,
  networksOf,
  placedVolumes,
  volumesOf,
  whyNotAllowed,
} from "../../crds/index.ts";
import type { Finding } from "../conditions.ts";
import type { ClusterObjects } from "./objects.ts";

type Misfit = Pick<Finding, "reason" | "message">;

/**
 * Returns a check for conflicts between a guest and other objects, which schema validation cannot detect. Shared data
 * is computed once, because the check runs for every guest in every step.
 */
export function misfits(objects: ClusterObjects): (guest: Guest) => Misfit | undefined {
  const claimed = new Set<string>();
  const contested = new Set<string>();
  for (const claim of objects.guests.flatMap(claimsOf)) (claimed.has(claim) ? contested : claimed).add(claim);
  return (guest) => {
    const isRival = claimsOf(guest).some((claim) => contested.has(claim));
    return (
      storageMissing(guest, objects) ??
      unfitContainer(guest, objects) ??
      (isRival ? takenByOlder(guest, objects.guests) : undefined) ??
      tooLarge(guest, objects)
    );
  };
}

/** The guest's identifiers that must be unique in the cluster: its systemd unit and MAC addresses. */
function claimsOf(guest: Guest): string[] {
  const { unit } = guest.spec.service ?? {};
  return unit === undefined ? hardwareAddresses(guest) : [unit, ...hardwareAddresses(guest)];
}

function storageMissing(guest: Guest, { cluster }: ClusterObjects): Misfit | undefined {
  const [{ name }, owner] = [guest.metadata, guest.status?.nodeName];
  for (const volume of placedVolumes(guest)) {
    if (awaitsSource(guest, volume)) continue;
    const place = `Guest "${name}", volume "${volume.name}"`;
    const storages = cluster.spec.storages ?? [];
    const storage = storages.find((each) => each.name === volume.storageName);
    if (storage === undefined) {
      const known = storages.length === 0 ? "it has none" : `it has ${listed(storages.map((each) => each.name))}`;
      const message = `${place}: the cluster has no storage "${volume.storageName}"; ${known}; add it to Cluster.spec.storages, or recreate the guest with another`;
      return { reason: "StorageNotFound", message };
    }
    if (owner !== undefined && storage.nodeNames?.includes(owner) === false) {
      const message = `${place}: storage "${volume.storageName}" is on ${listed(storage.nodeNames)} only, and the guest is bound to "${owner}"; add that node to the storage's nodes in Cluster.spec.storages, or recreate the guest on one of them`;
      return { reason: "StorageNotOnNode", message };
    }
  }
  return undefined;
}

function unfitContainer(guest: Guest, { cluster }: ClusterObjects): Misfit | undefined {
  const [{ name }, { spec }] = [guest.metadata, guest];
  if (spec.container === undefined) return undefined;
  const forbidden = whyNotAllowed(name, spec.container, cluster.spec.containers);
  if (forbidden !== undefined) return { reason: "NotAllowed", message: forbidden };
  const folders = (cluster.spec.storages ?? []).filter(({ type }) => type === "Directory");
  const volume = volumesOf(guest).find(({ storageName }) => folders.some((storage) => storage.name === storageName));
  const message = `Guest "${name}", volume "${volume?.name}": a container needs a storage of type ZFS or Btrfs; recreate the guest with one`;
  return volume && { reason: "NotSupported", message };
}

/** Reports a systemd unit or MAC address that an older Guest already uses. */
function takenByOlder(guest: Guest, guests: readonly Guest[]): Misfit | undefined {
  const { name } = guest.metadata;
  const { unit } = guest.spec.service ?? {};
  const addresses = new Set(hardwareAddresses(guest));
  for (const other of guests) {
    if (other.metadata.name === name || byAge(other, guest) > 0) continue;
    const older = `the older Guest "${other.metadata.name}"`;
    if (unit !== undefined && other.spec.service?.unit === unit) {
      const message = `Guest "${name}" is the unit ${unit}, as ${older} is; delete one of the two, or recreate this one with a unit of its own`;
      return { reason: "UnitNotUnique", message };
    }
    const address = hardwareAddresses(other).find((each) => addresses.has(each));
    if (address !== undefined) {
      const message = `Guest "${name}" has the hardware address ${address}, as ${older} has; give it another in spec.${guest.spec.container ? "container" : "machine"}.networks, or leave it out`;
      return { reason: "MACAddressNotUnique", message };
    }
  }
  return undefined;
}

function hardwareAddresses({ spec }: Guest): string[] {
  return networksOf(spec).flatMap(({ macAddress }) => macAddress?.toLowerCase() ?? []);
}

/**
 * Reports a virtual machine that needs more CPUs or memory than any node has. A node of unknown size is assumed to fit.
 * Other guests are exempt, because their resources are only limits.
 */
function tooLarge({ metadata: { name }, spec }: Guest, { nodes }: ClusterObjects): Misfit | undefined {
  if (spec.machine === undefined) return undefined;
  const sizes = nodes.map(({ status }) => status?.capacity);
  const cpus = Math.max(...sizes.map((size) => size?.cpu ?? Number.POSITIVE_INFINITY));
  const memory = Math.max(...sizes.map((size) => size?.memoryBytes ?? Number.POSITIVE_INFINITY));
  const { cpu } = spec.resources;
  const reason = "TooLarge";
  if (cpu > cpus)
    return {
      reason,
      message: `Guest "${name}" wants ${cpu} CPUs, and the largest node has ${cpus}; lower spec.resources.cpu`,
    };
  if (bytesOf(spec.resources.memory) <= memory) return undefined;
  const most = `${Math.floor(memory / 2 ** 20)}Mi`;
  const message = `Guest "${name}" wants ${spec.resources.memory} of memory, and the largest node has ${most}; lower spec.resources.memory`;
  return { reason, message };
}

function listed(names: readonly string[]): string {
  return names.map((each) => `"${each}"`).join(", ");
}
