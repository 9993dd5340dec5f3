import type { Host } from "./host.ts";
import { createHost } from "./local-host.ts";

/**
 * Accesses the host from a privileged pod with `hostPID`: commands through nsenter, files through /proc/1/root.
 * Commands stay in the pod's cgroup and end with the pod, so longer-lived processes must be systemd units.
 * @param pid a process whose namespaces stand in for the host's, for tests
 */
export function podHost(pid = 1): Host {
  return createHost(["nsenter", "-t", String(pid), "-m", "-u", "-n", "-i", "--"], `/proc/${pid}/root`);
}
