/** Checks whether a host meets a running guest's requirements for a live migration. Pure. */
import { CROSS_VENDOR_ANNOTATION } from "../../../crds/index.ts";
import type { Needs, Offer } from "./types.ts";

const MIB = 1024 * 1024;
/** How many missing CPU features a message lists. Another vendor's CPU lacks dozens. */
const NAMED_FEATURES = 8;

/** Lists why the guest cannot live-migrate to the target host, with remedies. Empty if it can. */
export function obstacles(needs: Needs, offer: Offer): string[] {
  const features = needs.cpuFeatures.filter((feature) => !offer.cpuFeatures.includes(feature));
  const bridges = needs.bridges.filter((bridge) => !offer.bridges.includes(bridge));
  const named = `${features.slice(0, NAMED_FEATURES).join(", ")}${features.length > NAMED_FEATURES ? " and more" : ""}`;
  return [
    needs.accelerator !== offer.accelerator &&
      `it runs machines with ${offer.accelerator}, and the guest runs with ${needs.accelerator}`,
    needs.cpuVendor !== undefined &&
      needs.cpuVendor !== (offer.cpuVendor ?? needs.cpuVendor) &&
      `its CPU is ${offer.cpuVendor}, and the guest runs on ${needs.cpuVendor}; to accept that it may crash, annotate it with ${CROSS_VENDOR_ANNOTATION}=true`,
    features.length > 0 && `its CPU lacks ${named}; give the guest a CPU model that both hosts have`,
    !offer.machineTypes.includes(needs.machineType) && `its QEMU lacks machine type ${needs.machineType}; upgrade it`,
    release(offer.qemuVersion) < release(needs.qemuVersion) &&
      `its QEMU ${offer.qemuVersion} is older than the guest's ${needs.qemuVersion}; upgrade it`,
    bridges.length > 0 && `it lacks bridge ${bridges.join(", ")}; create it`,
    ...(offer.missingCds ?? []).map((cause) => `it lacks a CD (${cause}); eject the CD if the guest does not need it`),
    offer.freeMemoryBytes < needs.memoryBytes &&
      `it has ${mib(offer.freeMemoryBytes)} of free memory, and the guest needs ${mib(needs.memoryBytes)}`,
    ...[...Map.groupBy(needs.volumes, ({ storageName }) => storageName)].map(([storage, volumes]) => {
      if (!Object.hasOwn(offer.freeBytes, storage)) return `it lacks storage "${storage}"`;
      const free = offer.freeBytes[storage] ?? Infinity;
      const needed = volumes.reduce((sum, { name, bytes }) => sum + (offer.copies.includes(name) ? 0 : bytes), 0);
      return free < needed && `storage "${storage}" has ${mib(free)} free there, and the disks need ${mib(needed)}`;
    }),
  ].filter((cause) => cause !== false);
}

/** Orders QEMU versions by major and minor. Patch releases read each other's migration streams. */
function release(version: string): number {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return major * 1000 + minor;
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MIB)} MiB`;
}
