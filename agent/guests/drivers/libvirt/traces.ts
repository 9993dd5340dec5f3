/** Finds domains even while libvirtd is down, from the files written at their start and the host's processes. */
import type { Host } from "../../../host/index.ts";
import { number, optional, PATHS, record, StateFile } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";
import { type DomainGuest, domainName } from "./shape.ts";

const PID_FILES = "/run/libvirt/qemu";

/** The settings that a libvirt domain was started with. Kept in a host file from before the start until QEMU exits. */
export interface Started {
  readonly guest: DomainGuest;
  readonly hostDevices: readonly string[];
  readonly macAddresses: readonly string[];
  /** The CPU model in the domain's XML, or `host`. */
  readonly cpuModel: string;
  /** `pid` and `startedAt` are set once the domain has started. */
  readonly pid?: number;
  readonly startedAt?: string;
}

const STARTED = new StateFile<Started>(record({ guest: record({}), pid: optional(number) }), {
  remedy: "Stop the domain on this host with virsh, then remove the file",
});

export async function writeRecord(host: Host, started: Started): Promise<void> {
  await STARTED.write(host, recordOf(started.guest), started);
}

export async function readRecord(host: Host, key: GuestKey): Promise<Started | undefined> {
  return STARTED.read(host, recordOf(key));
}

export async function removeRecord(host: Host, key: GuestKey): Promise<void> {
  await host.removeFile(recordOf(key));
}

/**
 * Lists the guests that may have a running libvirt domain, from the agent's settings files and libvirt's pid files.
 * @param only if set, the pid files are ignored
 */
export async function tracedGuests({ folders }: Host, only?: "Records"): Promise<GuestKey[]> {
  const files = (await Promise.all([folders.list(PATHS.libvirt), only ? [] : folders.list(PID_FILES)])).flat();
  const keys = files.flatMap((file) => {
    const [, namespace, name] = /^quorate-([a-z0-9-]+)\.([a-z0-9-]+)\.(?:json|pid)$/.exec(file) ?? [];
    return namespace === undefined || name === undefined ? [] : { namespace, name };
  });
  return [...new Map(keys.map((key) => [`${key.namespace}.${key.name}`, key])).values()];
}

/** The pid of the domain's QEMU, while any of its threads exists. */
export async function pidOf(host: Host, key: GuestKey): Promise<number | undefined> {
  const [started, pidFile] = await Promise.all([
    readRecord(host, key),
    host.readFile(`${PID_FILES}/${domainName(key)}.pid`),
  ]);
  for (const pid of new Set([started?.pid ?? 0, Number(String(pidFile))])) {
    if (!(pid > 0)) continue;
    const commandLine = await ofProcess(host, pid, "cmdline");
    if (commandLine.includes(`guest=${domainName(key)},`)) return pid;
    // An exiting QEMU has an empty command line. Treat it as running, since a thread may still be writing to a disk.
    const status = commandLine === "" ? await ofProcess(host, pid, "status") : "";
    if (/^Name:\tqemu/.test(status) && !(/^State:\tZ/m.test(status) && /^Threads:\t1$/m.test(status))) return pid;
  }
  return undefined;
}

/** The systemd unit of the process: its own scope with systemd-machined, otherwise the libvirt daemon's service. */
export async function unitOfProcess(host: Host, pid: number): Promise<string | undefined> {
  const [, path = ""] = /^(?:0:|\d+:name=systemd):(.*)$/m.exec(await ofProcess(host, pid, "cgroup")) ?? [];
  return path.split("/").findLast((name) => /^(machine-qemu.*\.scope|(libvirtd|virtqemud)\.service)$/.test(name));
}

/**
 * A file that QEMU needs at startup, and that exists only while the agent starts the domain. So libvirt's autostart,
 * `virsh restore` or `virsh start` cannot bypass the agent's checks that the guest may run here.
 */
export function permitFileOf(key: GuestKey): string {
  return `${PATHS.libvirt}/${guestId(key)}.permit`;
}

async function ofProcess(host: Host, pid: number, file: string): Promise<string> {
  return String((await host.readFile(`/proc/${pid}/${file}`)) ?? "");
}

function recordOf(key: GuestKey): string {
  return `${PATHS.libvirt}/${domainName(key)}.json`;
}
