/**
 * From 8.2 on, QEMU defers the interrupts of an I/O thread, and drops one that is still deferred when the machine is
 * paused. The guest then waits for that request forever. Every replication run, migration and storage move pauses it.
 */
export function mayUseIoThreads(qemuVersion: string): boolean {
  const [major = 0, minor = 0] = qemuVersion.split(".").map(Number);
  return major < 8 || (major === 8 && minor < 2);
}
