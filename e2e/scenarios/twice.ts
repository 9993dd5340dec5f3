import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Lab, readWitnessDisk } from "../lab/index.ts";

const EVERY_MS = 250;

/**
 * Detects a guest that runs twice, from this machine's process table. Frozen or partitioned instances count, since they
 * could resume. An instance that is paused for a live migration does not.
 */
export class ProcessWatch {
  /** The most processes of one guest that were seen at once. */
  most = 0;
  readonly #labs: readonly Lab[];
  readonly #timer = setInterval(() => {
    const most = () => Math.max(0, ...this.#counts().values());
    // Recount, because a handover can occur between reading the processes and the phase files.
    const seen = most();
    this.most = Math.max(this.most, seen > 1 ? Math.min(seen, most()) : seen);
  }, EVERY_MS);

  constructor(...labs: Lab[]) {
    this.#labs = labs;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #counts(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const pid of readdirSync("/proc")) {
      const guest = /^\d+$/.test(pid) ? this.#labs.map((lab) => guestOf(pid, lab)).find(Boolean) : undefined;
      if (guest !== undefined) counts.set(guest, (counts.get(guest) ?? 0) + 1);
    }
    return counts;
  }
}

function guestOf(pid: string, lab: Lab): string | undefined {
  try {
    const command = readFileSync(`/proc/${pid}/cmdline`, "utf8");
    // The emulator itself, not the shell or systemd-run that starts it with the same arguments.
    const isMachine = /^[^\0]*qemu-system[^\0]*\0/.test(command);
    const isContainer = /^[^\0]*lxc-start\0--foreground\0/.test(command) && !isForked(pid, command);
    if (!isMachine && !isContainer) return undefined;
    // A mirrored guest has the same name in another namespace.
    const [, id, guest] = /(?:guest=(?:quorate-)?|\0-n\0)([^.,\0]+\.([^,\0]+))/.exec(command) ?? [];
    const host = new RegExp(`quorate-lab-${lab.name}[^/]*/(\\w+)`).exec(
      readFileSync(`/proc/${pid}/cgroup`, "utf8"),
    )?.[1];
    return host === undefined || standsStill(lab.host(host).diskPath(`/var/lib/quorate/moves/${id}.json`))
      ? undefined
      : guest;
  } catch {
    return undefined;
  }
}

/** The children of lxc-start have its arguments until they run their own programs. */
function isForked(pid: string, command: string): boolean {
  const parent = /^PPid:\t(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return readFileSync(`/proc/${parent}/cmdline`, "utf8") === command;
}

function standsStill(mark: string): boolean {
  return existsSync(mark) && /"phase":"(Incoming|Complete|HandedOver)"/.test(readFileSync(mark, "utf8"));
}

/** The witness disk of a guest, in the folder that all hosts share: the guest itself claims it five times a second. */
export function witnessOf(lab: Lab, folder: string) {
  const volumes = join(lab.shared, folder);
  const found = readdirSync(volumes).filter((each) => each.endsWith("-witness"));
  const [volume] = found;
  if (volume === undefined || found.length !== 1) throw new Error(`${volumes} has ${found.length} witness disks`);
  const file = join(volumes, volume, "disk.raw");
  if (!existsSync(file)) throw new Error(`no ${file}`);
  return readWitnessDisk(file);
}
