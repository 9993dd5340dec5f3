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

/**
 * Ranks all guests together below the cluster's own processes until the next boot, also the guests that already run.
 */
export async function lowerGuestPriority(host: Host): Promise<void> {
  await installRuntimeUnit(host, SLICE, UNIT);
  // systemd unloads an inactive slice. With cgroup v1 it then removes the pods' blkio groups, which breaks
  // `kubectl exec`.
  await startUnit(host, SLICE);
}
