/** A machine keeps its type permanently, but QEMU deletes types after six years, and Ubuntu drops its own. Pure. */
import type { Finding } from "../../agent/cluster/host-check/index.ts";
import type { ClusterNode, Guest } from "../../crds/index.ts";

/** QEMU has one major release a year. */
const OLD_RELEASES = 5;

/** Warns of the machines on the node that an upgrade of its QEMU may leave without their type. */
export function checkMachineTypes({ metadata, status }: ClusterNode, guests: readonly Guest[]): Finding[] {
  const qemu = Number.parseInt(status?.machines?.version ?? "", 10);
  const old = guests.flatMap((guest) => {
    const type = guest.spec.machine?.machineType ?? guest.status?.hardware?.machineType ?? "";
    const isOld = /^pc-q35-[a-z]+$/.test(type) || qemu - Number(/^pc-q35-(\d+)/.exec(type)?.[1]) >= OLD_RELEASES;
    return isOld && guest.status?.nodeName === metadata.name ? `${guest.metadata.name} (${type})` : [];
  });
  const message = `a later QEMU may lack the type of ${old.join(", ")}; set a recent numbered machine.machineType, and restart`;
  return old.length === 0 ? [] : [{ check: "machine types", result: "Warning", message }];
}
