import { basename } from "node:path";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";

const BOOT_FILE = "/etc/modules-load.d/quorate-watchdog.conf";
const SOFTDOG = "Software Watchdog";
const MODPROBE = ["/etc/modprobe.d", "/run/modprobe.d", "/usr/local/lib/modprobe.d", "/usr/lib/modprobe.d"];
const KERNEL_LINE = "/proc/cmdline";
const NOT_BOOTING = /^\s*options\s+softdog\s(?:.*\s)?soft_noboot=[1-9]|\bsoftdog\.soft_noboot=[1-9]/m;
const COMMAND_TIMEOUT_MS = 30_000;
const DEVICE_LIMIT_MS = 3000;

/**
 * Loads a watchdog driver if the host has no watchdog device, and has it loaded at every boot.
 * @param module the ClusterNode's `spec.watchdog.module`. If unset, softdog is used on a host without a watchdog.
 * @returns true when the driver was loaded by this call
 * @throws QuorateError WatchdogMissing
 */
export async function ensureWatchdogDevice(
  host: Host,
  device: string,
  module: string | undefined,
  clock: Clock = systemClock,
): Promise<boolean> {
  if (!/^\/dev\/[A-Za-z0-9_/-]+$/.test(device))
    throw new QuorateError("InvalidWatchdog", `spec.watchdog.device ${JSON.stringify(device)} is not below /dev`);
  if (module !== undefined && !/^[A-Za-z0-9_][A-Za-z0-9_-]*$/.test(module))
    throw new QuorateError(
      "InvalidWatchdog",
      `spec.watchdog.module ${JSON.stringify(module)} is not the name of a kernel module`,
    );
  await refuseSoftNoboot(host, device);
  if (await host.folders.isThere(device)) return false;
  if (module?.replace("-", "_") === "ipmi_watchdog" && device !== "/dev/watchdog")
    throw new QuorateError(
      "WatchdogMissing",
      `this host has no ${device}, and ipmi_watchdog makes only /dev/watchdog: set spec.watchdog.device of its ClusterNode to that`,
    );
  const others = (await host.folders.list("/dev")).filter((name) => /^watchdog[0-9]+$/.test(name));
  if (module === undefined && others.length > 0) {
    throw new QuorateError(
      "WatchdogMissing",
      `this host has no ${device}, but ${others.map((name) => `/dev/${name}`).join(", ")}: set spec.watchdog.device of its ClusterNode to the one to use, or spec.watchdog.module to the driver of ${device}`,
    );
  }
  await load(host, device, module ?? "softdog", clock);
  return true;
}

/**
 * Refuses a softdog with `soft_noboot`, which only logs instead of resetting the host. The kernel does not expose that
 * parameter, so the kernel command line and the modprobe configuration are searched.
 */
async function refuseSoftNoboot(host: Host, device: string): Promise<void> {
  // sysfs lists /dev/watchdog as watchdog0.
  const name = basename(device).replace(/^watchdog$/, "watchdog0");
  const identity = (await text(host, `/sys/class/watchdog/${name}/identity`)).trim();
  if (identity !== SOFTDOG) return;
  const files = [KERNEL_LINE];
  for (const folder of MODPROBE)
    for (const name of await host.folders.list(folder).catch(() => []))
      if (name.endsWith(".conf")) files.push(`${folder}/${name}`);
  for (const file of files) {
    if (!NOT_BOOTING.test(await text(host, file))) continue;
    throw new QuorateError(
      "WatchdogDoesNotReset",
      `${device} is softdog, and ${file} sets soft_noboot: it would not reset this host. Remove that and reboot, or use another watchdog`,
    );
  }
}

async function text(host: Host, path: string): Promise<string> {
  return (await host.readFile(path).catch(() => undefined))?.toString() ?? "";
}

async function load(host: Host, device: string, module: string, clock: Clock): Promise<void> {
  const missing = (why: string) =>
    new QuorateError(
      "WatchdogMissing",
      `this host has no ${device}, and loading ${module} did not make it: ${why}. Load the driver of its watchdog, or set spec.watchdog of its ClusterNode`,
    );
  try {
    await host.run("modprobe", module === "softdog" ? [module, "soft_noboot=0"] : [module], {
      timeoutMs: COMMAND_TIMEOUT_MS,
    });
  } catch (error) {
    throw missing(classify(error).message);
  }
  const until = clock.elapsedMs() + DEVICE_LIMIT_MS;
  while (!(await host.folders.isThere(device))) {
    if (clock.elapsedMs() > until) throw missing("the module is loaded, but the device did not appear");
    await clock.sleep(50);
  }
  await host.writeFileAtomic(BOOT_FILE, `${module}\n`, { mode: 0o644 });
}
