/**
 * Finds guests whose pinned QEMU machine type may vanish in an upgrade: QEMU removes types after six years, and Ubuntu
 * drops its release-specific ones. Pure.
 */
import type { Finding } from "../../agent/reports/host-check/index.ts";
import type { ClusterNode, Guest } from "../../crds/index.ts";

/** Warn of a machine type that is this many major QEMU releases (one a year) old. QEMU removes it after six. */
const OLD_RELEASES = 5;

/** Warns of the node's guests whose machine type, such as pc-q35-4.2, a later QEMU may not support. */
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
