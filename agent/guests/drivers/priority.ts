import { type Host, installRuntimeUnit, startUnit } from "../../host/index.ts";

/** The parent of `quorate-guests.slice`. */
const SLICE = "quorate.slice";

/**
 * The unit file of the guests' slice. Its weights compete with `system.slice` (corosync, the keeper, the kubelet),
 * which has 100, and with the pods' slice (the agent, etcd), to which the kubelet gives about 39 per CPU.
 */
const UNIT = `[Unit]
Description=Quorate guests

[Slice]
CPUWeight=50
IOWeight=50
`;

/** Gives all guests, running ones too, less CPU and I/O weight than corosync and the kubelet, until a reboot. */
export async function lowerGuestPriority(host: Host): Promise<void> {
  await installRuntimeUnit(host, SLICE, UNIT);
  // Keep quorate.slice active. When systemd unloads it under cgroup v1, systemd also removes the pods' blkio cgroups,
  // which breaks `kubectl exec`.
  await startUnit(host, SLICE);
}
