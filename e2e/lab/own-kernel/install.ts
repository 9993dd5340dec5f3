/** Turns the files of a lab host into a disk that boots Debian's kernel, and connects its cables. */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeHostDeb } from "../../../hack/packaging/index.ts";
import type { Slot } from "../hardware.ts";
import type { LabHost } from "../host.ts";
import { CABLES, CONTROL_PLANE_ADDRESS, hostAddress, LINKS, macAddress, portName, SERVICE_CABLE } from "../network.ts";
import { run } from "../run.ts";
import type { LabLayout } from "../state.ts";
import { allowLargeProcesses, umlCommand } from "./uml.ts";

const ALL_CABLES = [...CABLES, SERVICE_CABLE] as const;

/** Adds the kernel's modules, their units and the lab's SSH key to the layer that all hosts share. */
export async function addKernelToLayer({ layer, sshKey }: LabLayout, kernel: string): Promise<void> {
  cpSync(join(import.meta.dirname, "rootfs"), layer, { recursive: true });
  cpSync(join(kernel, "lib"), join(layer, "usr/lib"), { recursive: true });
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", sshKey]);
  mkdirSync(join(layer, "root/.ssh"), { recursive: true, mode: 0o700 });
  cpSync(`${sshKey}.pub`, join(layer, "root/.ssh/authorized_keys"));
  mkdirSync(join(layer, "etc/dropbear"));
}

/** @param kernel the folder from `ensureOwnKernel` */
export async function assembleHost(slot: Slot, debianRoot: string, kernel: string): Promise<void> {
  const { host, number, files, inside } = slot;
  const own = files.host(host);
  await run([...inside, "tee", join(own.root, "etc/lab-links")], { input: linksOf(number) });
  const format = ["mkfs.ext4", "-q", "-E", "assume_storage_prezeroed=1", "-d", own.root, own.rootImage, "12G"];
  await run([...inside, ...format], { timeoutMs: 600_000 });
  const taps = ALL_CABLES.map((cable) => {
    const port = portName(host, cable);
    return `tuntap add ${port} mode tap vnet_hdr\nlink set ${port} master br${cable} up\n`;
  });
  await run([...inside, "ip", "-batch", "-"], { input: taps.join("") });
  allowLargeProcesses();
  const parameters = [
    ...[
      "mem=3G",
      "root=/dev/ubda",
      "rw",
      "loglevel=5",
      "systemd.show_status=false",
      `uml_dir=${own.folder}`,
      `hostfs=${files.shared}`,
    ],
    ...[own.rootImage, own.tankImage, own.btrfsImage].map((image, index) => `ubd${index}=${image}`),
    ...ALL_CABLES.map(
      (cable) => `vec${cable}:transport=tap,ifname=${portName(host, cable)},mac=${macAddress(number, cable)},gro=1`,
    ),
    `zfs.zfs_arc_max=${256 * 2 ** 20}`,
  ];
  const command = await umlCommand(join(kernel, "linux"), debianRoot, parameters, number);
  writeFileSync(own.kernelCommand, JSON.stringify(command));
}

/** Commands for `ip -batch`. The service cable has no subnet, so Quorate does not take it for a shared network. */
function linksOf(number: number): string {
  return [
    ...ALL_CABLES.map((cable) => `link set vec${cable} name eth${cable} up`),
    ...LINKS.map((link) => `address add ${hostAddress(number, link)}/24 dev eth${link}`),
    `address add ${hostAddress(number, SERVICE_CABLE)} peer ${hostAddress(254, SERVICE_CABLE)} dev eth${SERVICE_CABLE} scope link`,
    `route add default via ${CONTROL_PLANE_ADDRESS}\n`,
  ].join("\n");
}

/** Builds the package quorate-host, and installs it on each host. */
export async function installHostPackage(files: LabLayout, hosts: readonly LabHost[]): Promise<void> {
  const name = await writeHostDeb(files.shared);
  const install = async (host: LabHost) => {
    await host.waitUntilBooted();
    await host.run("dpkg", ["--install", `/srv/shared/${name}`], { timeoutMs: 120_000 });
  };
  await Promise.all(hosts.map(install));
}
