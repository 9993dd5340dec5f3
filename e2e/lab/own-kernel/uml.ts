/** Debian's kernel as a process of this machine: User-mode Linux. */

import { randomUUID } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder } from "../../tools/index.ts";
import { run } from "../run.ts";

const LIBRARIES = "/usr/lib/x86_64-linux-gnu";

/** The kernel needs the C library of its own Debian, but opens disks by the paths of this machine. */
const WITH_OWN_LIBRARIES = `mount --bind "$0${LIBRARIES}" ${LIBRARIES} && ulimit -c 0 && export "$1" && shift && exec "$@"`;

const PARAMETERS = ["con=null", "con0=null,fd:1"];

const MAP_LIMIT = "/proc/sys/vm/max_map_count";
/** The default of Debian 13. */
const MAPS = 1_048_576;

let wideRegisters: Promise<string> | undefined;

/**
 * The command that boots a kernel that was built for this Debian root, with its console on standard output.
 * @param parameters of the kernel
 * @param number of the host, which chooses its processor
 */
export async function umlCommand(
  kernel: string,
  debianRoot: string,
  parameters: readonly string[],
  number = 0,
): Promise<string[]> {
  // Each system call switches between two processes of this machine, which takes half as long on one processor.
  const allowed = allowedProcessors();
  const pinned = ["taskset", "--cpu-list", `${allowed[number % allowed.length]}`];
  // The memory is a file in this folder, which has to be executable.
  const start = ["env", "TMPDIR=/dev/shm", "unshare", "--mount", "sh", "-c", WITH_OWN_LIBRARIES, debianRoot];
  wideRegisters ??= compileWideRegisters();
  return [...pinned, ...start, `LD_PRELOAD=${await wideRegisters}`, kernel, ...PARAMETERS, ...parameters];
}

async function compileWideRegisters(): Promise<string> {
  const library = join(cacheFolder("lab-programs"), "wide-registers.so");
  const [source, unfinished] = [join(import.meta.dirname, "wide-registers.c"), `${library}.${randomUUID()}`];
  // Lazy binding would overflow the kernel's small stacks.
  await run(["gcc", "-D_GNU_SOURCE", "-O", "-shared", "-fPIC", "-Wl,-z,now", "-o", unfinished, source]);
  renameSync(unfinished, library);
  return library;
}

function allowedProcessors(): number[] {
  const ranges = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
  return ranges.split(",").flatMap((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });
}

/** Raises vm.max_map_count. Each page of a UML process can be a separate mapping, and it is killed at the limit. */
export function allowLargeProcesses(): void {
  if (Number(readFileSync(MAP_LIMIT, "utf8")) < MAPS) writeFileSync(MAP_LIMIT, `${MAPS}`);
}
