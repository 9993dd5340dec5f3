import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { startDaemon } from "./namespace.ts";
import { CONTROL_PLANE_ADDRESS, GUEST_CABLE, hostAddress } from "./network.ts";
import type { CommandPrefix } from "./run.ts";
import type { LabLayout } from "./state.ts";

/** Starts what a site has beside its hosts: DHCP for the guests, and a web server for images. Both end with the lab. */
export function startServers(files: LabLayout, inside: CommandPrefix): void {
  mkdirSync(files.web, { recursive: true });
  mkdirSync(files.dhcp, { recursive: true });
  const [settings, leases] = [join(files.dhcp, "udhcpd.conf"), join(files.dhcp, "leases")];
  const lines = [
    `interface br${GUEST_CABLE}`,
    `start ${hostAddress(100, GUEST_CABLE)}`,
    `end ${hostAddress(199, GUEST_CABLE)}`,
    "max_leases 100",
    `lease_file ${leases}`,
    `pidfile ${join(files.dhcp, "pid")}`,
    "option subnet 255.255.255.0",
    `option router ${hostAddress(254, GUEST_CABLE)}`,
  ];
  writeFileSync(settings, `${lines.join("\n")}\n`);
  writeFileSync(leases, "");
  // -a: milliseconds to listen for another owner of an address. The default would delay each guest by two seconds.
  startDaemon([...inside, "busybox", "udhcpd", "-f", "-a", "50", settings], files.log("dhcp"));
  startDaemon([...inside, "busybox", "httpd", "-f", "-v", "-p", "80", "-h", files.web], files.log("web"));
}

/** @returns the URL at which hosts and guests get the file */
export function serve(files: LabLayout, file: string): string {
  const link = join(files.web, basename(file));
  rmSync(link, { force: true });
  symlinkSync(resolve(file), link);
  return `http://${CONTROL_PLANE_ADDRESS}/${encodeURIComponent(basename(file))}`;
}
