/**
 * Whether disks can safely use I/O threads. From 8.2 on, QEMU defers an I/O thread's interrupts, and drops any that is
 * still deferred when the machine is paused. The guest then waits forever for that disk request. Replication runs,
 * migrations and storage moves all pause the machine.
 */
export function mayUseIoThreads(qemuVersion: string): boolean {
  const [major = 0, minor = 0] = qemuVersion.split(".").map(Number);
  return major < 8 || (major === 8 && minor < 2);
}
