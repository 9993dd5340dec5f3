import { type Host, installRuntimeUnit, startUnit } from "../../host/index.ts";

/** The parent of `quorate-guests.slice`. */
const SLICE = "quorate.slice";

/**
 * The systemd slice that sets the guests' CPU and I/O weights. For comparison, `system.slice` (corosync, the keeper,
 * the kubelet) has weight 100, and the pods' slice (the agent, etcd) about 39 per CPU.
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
