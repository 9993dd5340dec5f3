import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { type Hardware, monitorGone, monitorOf, requireOn, type Slot } from "./hardware.ts";
import { insidePath } from "./namespace.ts";
import { CABLES, CONTROL_PLANE_ADDRESS, hostAddress, LINKS, macAddress, portName } from "./network.ts";
import { run } from "./run.ts";
import type { HostLayout, LabLayout } from "./state.ts";
import { startWatchdog, type WatchdogState, watchdogLosesPower, watchdogState } from "./watchdog.ts";

const HOST_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Global sysctls that kubelet requires. Hosts see bind-mounted files instead, so this machine's stay unchanged. */
const KERNEL_SETTINGS = { "kernel/panic": "10", "kernel/panic_on_oops": "1", "vm/overcommit_memory": "1" };

/** Devices of the machine that a host has too. */
const DEVICES = ["fuse", "net/tun"];

/** @param watchdog the program that emulates the device */
export async function assembleContainer(slot: Slot, watchdog: string): Promise<void> {
  const { lab, host, files, inside } = slot;
  const own = files.host(host);
  // A container has no loop devices.
  await run([...inside, "mount", "-o", "loop,noatime", own.btrfsImage, own.btrfs]);
  await startWatchdog(files, slot.cgroups, inside, watchdog, host, startCommand(lab, files, host));
  writeContainer(slot);
}

/** Writes the LXC configuration of a host: a whole system with all capabilities this machine has. */
function writeContainer({ lab, files, cgroups, host, number }: Slot): void {
  const own = files.host(host);
  for (const [name, value] of Object.entries(KERNEL_SETTINGS)) {
    mkdirSync(dirname(join(own.kernelSettings, name)), { recursive: true });
    writeFileSync(join(own.kernelSettings, name), `${value}\n`);
  }
  const bind = (source: string, target: string, kind: "file" | "dir") =>
    `lxc.mount.entry = ${source} ${target} none bind,create=${kind} 0 0`;
  const lines = [
    `lxc.uts.name = ${host}`,
    `lxc.rootfs.path = dir:${own.root}`,
    "lxc.mount.auto = proc:mixed sys:mixed cgroup:rw:force",
    "lxc.apparmor.profile = unconfined",
    "lxc.cap.drop =",
    "lxc.cgroup.devices.allow = a",
    "lxc.cgroup2.devices.allow = a",
    `lxc.cgroup.dir.container = ${cgroups.relative(host)}`,
    `lxc.cgroup.dir.monitor = ${cgroups.relative(monitorOf(host))}`,
    "lxc.init.cmd = /sbin/init",
    "lxc.tty.max = 1",
    "lxc.pty.max = 1024",
    `lxc.console.logfile = ${own.console}`,
    ...CABLES.flatMap((link) => [
      `lxc.net.${link}.type = veth`,
      `lxc.net.${link}.link = br${link}`,
      `lxc.net.${link}.name = eth${link}`,
      `lxc.net.${link}.veth.pair = ${portName(host, link)}`,
      `lxc.net.${link}.hwaddr = ${macAddress(number, link)}`,
      `lxc.net.${link}.flags = up`,
    ]),
    ...LINKS.map((link) => `lxc.net.${link}.ipv4.address = ${hostAddress(number, link)}/24`),
    `lxc.net.0.ipv4.gateway = ${CONTROL_PLANE_ADDRESS}`,
    ...DEVICES.map((device) => bind(`/dev/${device}`, `dev/${device}`, "file")),
    bind(join(own.watchdog, "watchdog0"), "dev/watchdog0", "file"),
    bind(join(own.watchdog, "watchdog0"), "dev/watchdog", "file"),
    bind(files.shared, "srv/shared", "dir"),
    bind(own.btrfs, "srv/btrfs", "dir"),
    bind(own.containerd, "var/lib/containerd", "dir"),
    bind(own.tankImage, "var/lib/zfs/tank.img", "file"),
    ...Object.keys(KERNEL_SETTINGS).map((name) => bind(join(own.kernelSettings, name), `proc/sys/${name}`, "file")),
    // The kernel lets an unprivileged container mount these only if its host has them uncovered somewhere.
    "lxc.mount.entry = proc dev/.lxc/proc proc create=dir 0 0",
    "lxc.mount.entry = sys dev/.lxc/sys sysfs create=dir 0 0",
    // Notify the emulated watchdog whenever the container stops.
    `lxc.hook.post-stop = /bin/sh -c 'echo stopped >${join(own.watchdog, "power")}'`,
  ];
  const folder = join(files.lxc, containerName(lab, host));
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "config"), `${lines.join("\n")}\n`);
}

/** LXC's name for a host; the abstract sockets of LXC are per network namespace, but control groups are not. */
function containerName(lab: string, host: string): string {
  return `${lab}-${host}`;
}

/** The command, inside the lab, that gives a host power. */
function startCommand(lab: string, files: LabLayout, host: string): string[] {
  const log = files.log(`lxc-${host}`);
  return ["lxc-start", "-P", files.lxc, "-n", containerName(lab, host), "-l", "INFO", "-o", log];
}

/** A host that is an LXC container, with an emulated watchdog. */
export class ContainerHardware implements Hardware {
  readonly bootMs = 60_000;
  readonly #slot: Slot;
  readonly #own: HostLayout;

  constructor(slot: Slot) {
    this.#slot = slot;
    this.#own = slot.files.host(slot.host);
  }

  async powerOn(): Promise<void> {
    const { lab, host, files, cgroups, inside, holder } = this.#slot;
    watchdogLosesPower(this.#own, holder);
    if (cgroups.populated(host)) return;
    await monitorGone(this.#slot);
    try {
      await run([...inside, ...startCommand(lab, files, host)], { timeoutMs: 60_000 });
    } catch (error) {
      const log = files.log(`lxc-${host}`);
      throw new QuorateError("HostNotStarted", `${host} does not start; see ${log}`, { cause: error });
    }
  }

  async powerOff(): Promise<void> {
    watchdogLosesPower(this.#own, this.#slot.holder);
    await this.#slot.cgroups.killHost(this.#slot.host);
    await monitorGone(this.#slot);
  }

  attachCommand(): string[] {
    const environment = ["--clear-env", "-v", `PATH=${HOST_PATH}`, "-v", "HOME=/root", "-v", "TERM=xterm"];
    return [...this.#tool("lxc-attach"), ...environment, "--"];
  }

  diskRoot(): string {
    return insidePath(this.#slot.holder, this.#own.root);
  }

  async liveRoot(): Promise<string> {
    requireOn(this.#slot);
    const { stdout: initPid } = await run([...this.#tool("lxc-info"), "-p", "-H"]);
    return `/proc/${initPid.trim()}/root`;
  }

  watchdog(): WatchdogState {
    return watchdogState(this.#own, this.#slot.holder);
  }

  #tool(name: string): string[] {
    const { lab, host, files, inside } = this.#slot;
    return [...inside, name, "-P", files.lxc, "-n", containerName(lab, host)];
  }
}
