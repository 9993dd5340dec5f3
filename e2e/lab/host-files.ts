import { createHash } from "node:crypto";
import { copyFileSync, cpSync, linkSync, mkdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CNI_PLUGINS, type ToolName } from "../tools/index.ts";
import { CONTROL_PLANE_ADDRESS, GUEST_CABLE, hostAddress, podCidr } from "./network.ts";
import { type CommandPrefix, run } from "./run.ts";
import { hostNames, type LabLayout, type LabRecord } from "./state.ts";

/** Files that are overlaid on Debian on every host. */
const SKELETON = join(import.meta.dirname, "rootfs");

/** Units for every host, and those only a Kubernetes node has. */
const ENABLED = ["tank.service", "guest-bridge.service"];
const ENABLED_BY_KERNEL = { shared: ["zfs-fuse.service"], own: ["lab-links.service", "lab-ssh.service"] };
const ENABLED_ON_NODES = ["containerd.service", "kubelet.service", "pod-routes.service"];
const ENABLED_FOR_SERVICES = ["kube-proxy.service"];

/** Units that do nothing useful in a lab. */
const MASKED = [
  ...["apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer", "fstrim.timer"],
  ...["e2scrub_reap.service", "systemd-pstore.service", "lxc.service", "lxc-net.service", "lxc-monitord.service"],
  ...["getty@tty1.service", "console-getty.service", "getty-static.service"],
  ...["ldconfig.service", "systemd-journal-catalog-update.service", "systemd-hwdb-update.service", "zfs-share.service"],
];
/** Units that would change this machine's kernel. */
const MASKED_IN_CONTAINERS = [
  ...["systemd-modules-load.service", "kmod-static-nodes.service", "sys-fs-fuse-connections.mount"],
  ...["proc-sys-fs-binfmt_misc.automount", "systemd-binfmt.service", "systemd-sysctl.service", "dev-hugepages.mount"],
  ...["sys-kernel-debug.mount", "sys-kernel-tracing.mount", "sys-kernel-config.mount"],
];

const NODE_PROGRAMS = ["kubelet", "containerd", "containerd-shim-runc-v2", "ctr"] as const;
const TANK_BYTES = 8 * 2 ** 30;
const BTRFS_BYTES = 8 * 2 ** 30;

/** Paths, on this machine, of what goes into the hosts. */
export interface HostParts {
  debianRoot: string;
  /** The folder of the hosts' own kernel, or the program that emulates the watchdog of a container. */
  hardware: { kernel: string } | { watchdog: string };
  programs: Record<string, string>;
  guestImages: string;
  /** Archives that containerd imports at its start, by the last part of the image's name. */
  containerImages: Record<string, string>;
}

/** The names of the programs a lab's hosts need. */
export function hostPrograms(record: LabRecord): ToolName[] {
  if (record.agent !== "DaemonSet") return [];
  return [
    ...NODE_PROGRAMS,
    ...CNI_PLUGINS,
    ...(record.services === true ? ["kube-proxy" as const] : []),
    ...(record.controlPlane === "hosts" ? ["kubeadm" as const] : []),
  ];
}

/** Makes the layer that all hosts of a lab share, between Debian and their own disks. Large files are hard links. */
export function makeLayer(record: LabRecord, files: LabLayout, parts: HostParts, imageFiles: readonly string[]): void {
  const { layer } = files;
  const { kernel = "shared" } = record;
  cpSync(SKELETON, layer, { recursive: true });
  const units = join(layer, "etc/systemd/system");
  const wants = join(units, "multi-user.target.wants");
  mkdirSync(wants, { recursive: true });
  const enabled = [
    ...ENABLED,
    ...ENABLED_BY_KERNEL[kernel],
    ...(record.agent === "DaemonSet" ? ENABLED_ON_NODES : []),
    ...(record.services === true ? ENABLED_FOR_SERVICES : []),
  ];
  for (const unit of enabled) symlinkSync(`../${unit}`, join(wants, unit));
  for (const unit of [...MASKED, ...(kernel === "shared" ? MASKED_IN_CONTAINERS : [])])
    symlinkSync("/dev/null", join(units, unit));

  for (const name of hostPrograms(record)) {
    const isPlugin = (CNI_PLUGINS as readonly string[]).includes(name);
    place(parts.programs[name] ?? name, join(layer, isPlugin ? "opt/cni/bin" : "usr/local/bin", name));
  }
  for (const image of imageFiles) place(join(parts.guestImages, image), join(layer, "var/lib/quorate/images", image));
  for (const [name, archive] of Object.entries(parts.containerImages))
    place(archive, join(layer, `opt/images/${name}.tar`));

  const addresses = hostNames(record.hosts).map((host, index) => `${hostAddress(index + 1, 0)} ${host}`);
  writeFileSync(
    join(layer, "etc/hosts"),
    ["127.0.0.1 localhost", ...addresses, `${CONTROL_PLANE_ADDRESS} control-plane`, ""].join("\n"),
  );
}

/** Makes a host's own disk and storage, as a machine that was just installed has them. */
export async function makeHostFiles(record: LabRecord, files: LabLayout, host: string, number: number): Promise<void> {
  const own = files.host(host);
  for (const folder of [own.upper, own.work, own.root, own.btrfs, own.containerd])
    mkdirSync(folder, { recursive: true });
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(own.upper, path)), { recursive: true });
    writeFileSync(join(own.upper, path), text);
  };
  write("etc/hostname", `${host}\n`);
  write("etc/machine-id", `${createHash("sha256").update(`${record.name}/${host}`).digest("hex").slice(0, 32)}\n`);
  write("etc/default/guest-bridge", `ADDRESS=${hostAddress(number, GUEST_CABLE)}/24\n`);
  if (record.agent === "DaemonSet") {
    write("etc/default/kubelet", `NODE_IP=${hostAddress(number, 0)}\n`);
    write("etc/cni/net.d/10-lab.conflist", JSON.stringify(podNetwork(number)));
    const others = hostNames(record.hosts)
      .map((_, index) => index + 1)
      .filter((other) => other !== number);
    write("etc/pod-routes", others.map((n) => `route replace ${podCidr(n)} via ${hostAddress(n, 0)}\n`).join(""));
  }
  writeFileSync(own.tankImage, "");
  truncateSync(own.tankImage, TANK_BYTES);
  writeFileSync(own.btrfsImage, "");
  truncateSync(own.btrfsImage, BTRFS_BYTES);
  await run(["mkfs.btrfs", "--quiet", "--nodiscard", own.btrfsImage]);
}

/** Mounts a host's own files over the layers, inside the lab. */
export async function mountHost(
  files: LabLayout,
  inside: CommandPrefix,
  debianRoot: string,
  host: string,
): Promise<void> {
  const own = files.host(host);
  const options = `lowerdir=${files.layer}:${debianRoot},upperdir=${own.upper},workdir=${own.work}`;
  await run([...inside, "mount", "-t", "overlay", "-o", options, "overlay", own.root]);
}

function podNetwork(number: number): object {
  const ipam = { type: "host-local", ranges: [[{ subnet: podCidr(number) }]], routes: [{ dst: "0.0.0.0/0" }] };
  return {
    cniVersion: "1.0.0",
    name: "lab",
    plugins: [
      { type: "bridge", bridge: "pods", isGateway: true, ipam },
      { type: "portmap", capabilities: { portMappings: true } },
    ],
  };
}

/** A hard link, or a copy where the file lies on another file system. */
function place(source: string, target: string): void {
  mkdirSync(dirname(target), { recursive: true });
  try {
    linkSync(source, target);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
    copyFileSync(source, target);
  }
}
