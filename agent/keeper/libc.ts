import { readdirSync, readFileSync } from "node:fs";
import koffi, { type LibraryHandle } from "koffi";

/** The C library, loaded through FFI for the system calls that Node lacks. */
const libc = koffi.load("libc.so.6");
const ioctlCall = libc.func("int ioctl(int fd, unsigned long request, void *argument)");
const setschedulerCall = libc.func("int sched_setscheduler(int thread, int policy, void *parameters)");
const madviseCall = libc.func("int madvise(uintptr_t address, size_t length, int advice)");
const mlockCall = libc.func("int mlock2(uintptr_t address, size_t length, unsigned int flags)");

/** Calls ioctl(2). @throws Error with the errno as `code`, such as ENOTTY if the file is not a watchdog */
export function ioctl(fd: number, request: number, argument: Buffer): void {
  if (ioctlCall(fd, request, argument) !== 0) throw systemError("ioctl");
}

/**
 * Frees the memory of code and constants that only process startup needed, with `MADV_DONTNEED` on unmodified file
 * mappings. The kernel reloads such pages on demand. Call this before `lockProgram`: locked pages cannot be freed.
 * @throws Error
 */
export function releaseStartedPages(): void {
  const dontNeed = 4;
  for (const { start, length, isUnchanged } of mappedFiles())
    if (isUnchanged && madviseCall(start, length, dontNeed) !== 0) throw systemError("madvise");
}

/**
 * Locks the loaded program and its libraries in memory, so that a page is never evicted after its next use. The heap is
 * not locked: V8 ends the process when it cannot release a page, and locked pages cannot be released. The unit keeps
 * the heap out of swap (MemorySwapMax). @throws Error
 */
export function lockProgram(): void {
  const onFault = 1;
  for (const { start, length } of mappedFiles())
    if (mlockCall(start, length, onFault) !== 0) throw systemError("mlock2");
}

function mappedFiles(): { start: bigint; length: bigint; isUnchanged: boolean }[] {
  const mapping = /^([0-9a-f]+)-([0-9a-f]+) (\S{4}) \S+ \S+ [1-9]\d*\s+\/\S+\n((?:[A-Z]\w+:.*\n)+)/gm;
  return [...readFileSync("/proc/self/smaps", "utf8").matchAll(mapping)].map(([, from, to, mode = "", counts = ""]) => {
    // A read-only mapping without anonymous or swapped pages equals its file, so dropping its pages loses nothing.
    const isUnchanged = /^r-[-x]p$/.test(mode) && /^Anonymous: +0 kB\n(.*\n)*Swap: +0 kB$/m.test(counts);
    return { start: BigInt(`0x${from}`), length: BigInt(`0x${to}`) - BigInt(`0x${from}`), isUnchanged };
  });
}

/**
 * Gives all threads of this process and its future children real-time priority (`SCHED_RR`), as corosync has.
 * @throws Error without CAP_SYS_NICE, or in a cgroup without a real-time budget
 */
export function raisePriority(): void {
  const roundRobin = 2;
  const lowest = Buffer.alloc(4);
  lowest.writeInt32LE(1);
  for (const thread of readdirSync("/proc/self/task")) {
    if (setschedulerCall(Number(thread), roundRobin, lowest) !== 0) throw systemError("sched_setscheduler");
  }
}

let sdNotify: ReturnType<LibraryHandle["func"]> | undefined;

/** Loads libsystemd, which every systemd host has. @throws Error */
export function loadSystemd(): void {
  sdNotify ??= koffi
    .load("libsystemd.so.0")
    .func("int sd_pid_notify_with_fds(int pid, int unset, const char *state, const int *fds, unsigned int count)");
}

/** Sends an sd_notify message, with a copy of `fd` if given. @throws Error if sending fails */
export function notifySystemd(message: string, fd?: number): void {
  loadSystemd();
  const sent: number = sdNotify?.(0, 0, message, fd === undefined ? null : [fd], fd === undefined ? 0 : 1);
  if (sent <= 0)
    throw new Error(
      sent === 0 ? "this process was not started by systemd" : `systemd could not be notified: error ${-sent}`,
    );
}

function systemError(call: string): Error {
  const number = koffi.errno();
  const code = Object.entries(koffi.os.errno).find(([, value]) => value === number)?.[0] ?? `errno ${number}`;
  return Object.assign(new Error(`${call}: ${code}`), { code });
}
