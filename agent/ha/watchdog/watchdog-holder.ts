import type { Host } from "../../host/index.ts";

/** Describes the first process that has the device open, if any. Expensive: it scans all processes of the host. */
export async function watchdogHolder(host: Host, device: string): Promise<string | undefined> {
  const names = await host.folders.list("/proc").catch(() => []);
  // /dev/watchdog and /dev/watchdog0 are the same device.
  const paths = /^\/dev\/watchdog0?$/.test(device) ? ["/dev/watchdog", "/dev/watchdog0"] : [device];
  for (const pid of names.filter((name) => /^\d+$/.test(name))) {
    const folder = `/proc/${pid}/fd`;
    for (const fd of await host.folders.list(folder).catch(() => [])) {
      const open = await host.folders.linkTarget(`${folder}/${fd}`);
      if (open === undefined || !paths.includes(open)) continue;
      const name = (await host.readFile(`/proc/${pid}/comm`).catch(() => undefined))?.toString().trim();
      return pid === "1"
        ? "systemd (RuntimeWatchdogSec= in /etc/systemd/system.conf)"
        : `${name ?? "?"} (process ${pid})`;
    }
  }
  return undefined;
}
