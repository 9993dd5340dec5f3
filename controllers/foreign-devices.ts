/** Finds fence devices that control the wrong host. Trusting one could run a guest twice. Pure. */
import type { ClusterNode, FenceDevice, FenceDeviceCheck } from "../crds/index.ts";

/**
 * Device name -> problem, for each of the node's fence devices that may control another host, and so must not be used.
 * @param checks the results of the live agents' periodic checks of this node's fence devices
 */
export function foreignDevices(
  { metadata, spec }: ClusterNode,
  nodes: readonly ClusterNode[],
  checks: readonly FenceDeviceCheck[],
): ReadonlyMap<string, string> {
  const foreign = new Map<string, string>();
  const others = nodes.filter((node) => node.metadata.name !== metadata.name);
  for (const device of spec.fencing.devices ?? []) {
    const { name } = device;
    const mistaken = checks.find(({ deviceName, outcome }) => deviceName === name && outcome === "Mistaken");
    if (mistaken !== undefined) foreign.set(name, mistaken.message ?? `fence device ${name} belongs to something else`);
    const outlet = outletOf(device);
    const twin = others.find(
      (node) => outlet !== "" && node.spec.fencing.devices?.some((each) => outletOf(each) === outlet),
    );
    if (twin !== undefined)
      foreign.set(
        name,
        `fence device ${name} is that of ${twin.metadata.name}, too, so one of them would switch off the wrong host, and HA uses neither; correct spec.fencing.devices`,
      );
  }
  return foreign;
}

/** The fence agent parameters that identify the controlled host or outlet. */
const PLACE = ["ip", "ipaddr", "ipport", "plug", "port", "target", "systems-uri"];

/** A key for the host or outlet that a device controls. Empty if its parameters include no address. */
function outletOf({ parameters = {} }: FenceDevice): string {
  const given = new Map(Object.entries(parameters).map(([name, value]) => [name.replaceAll("_", "-"), value]));
  const place = PLACE.flatMap((name) => given.get(name) ?? []);
  return given.has("ip") || given.has("ipaddr") ? place.join(" ") : "";
}
