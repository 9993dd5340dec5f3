import { type Host, installRuntimeUnit, startUnit } from "../../host/index.ts";

/** The parent of `quorate-guests.slice`. */
const SLICE = "quorate.slice";

/**
 * Weights are relative to the sibling slices: `system.slice` (corosync, the keeper, the kubelet) has 100, and the pods'
 * slice (the agent, etcd) gets about 39 per CPU from the kubelet.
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
  // Keep the slice active. When systemd unloads it under cgroup v1, it also removes the pods' blkio groups, which
  // breaks `kubectl exec`.
  await startUnit(host, SLICE);
}
