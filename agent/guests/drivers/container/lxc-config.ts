/** The files from which LXC starts a container that has passed `checkContainer`. Pure. */
import { bytesOf } from "../../../../crds/index.ts";
import type { Disk } from "../driver.ts";
import type { Tap } from "../machine/index.ts";
import { guestId, imageFile, invalid, macAddressOf, tapName } from "../names.ts";
import { CONTAINERS, type Container, folderOf, hostnameOf, idMapOf, mountPathOf, rangesOf } from "./shape.ts";

export const LXC_DEFAULTS = "/usr/share/lxc/config";
/**
 * The btrfs ioctls that create subvolumes and snapshots, or set a subvolume's identity. They are blocked because nested
 * subvolumes escape replication and quotas.
 */
const BTRFS_IOCTLS = ["0x5000940E", "0x50009418", "0x50009401", "0x50009417", "0x4008941A", "0xC0C89425", "0xC0C09425"];
const [ENOTTY, ENOSYS] = [25, 38];

export interface Mount {
  /** The host path of the volume or folder that is mounted into the container. */
  readonly source: string;
  /** Where the host path is bind-mounted for LXC, since the container's root user cannot reach the original path. */
  readonly staged: string;
  /** The mount point inside the container. */
  readonly path: string;
  readonly isVolume: boolean;
  readonly readOnly: boolean;
}

export interface LxcHost {
  readonly hasAppArmor: boolean;
  /** The paths of newuidmap and newgidmap, if they are installed. */
  readonly idMapHelpers: readonly string[];
  /** The text of LXC's default seccomp profile. */
  readonly seccomp: string;
}

/** The container's volumes and host folders, with parents before the mounts nested in them. */
export function mountsOf(guest: Container, disks: readonly Disk[]): Mount[] {
  const mounts = [
    ...disks.map(({ volume, path }) => ({
      source: path,
      path: mountPathOf(guest, volume),
      isVolume: true,
      readOnly: false,
    })),
    ...(guest.spec.hostFolders ?? []).map(({ hostPath, mountPath, readOnly = false }) => ({
      source: hostPath,
      path: mountPath,
      isVolume: false,
      readOnly,
    })),
  ];
  const odd = mounts.find(({ source }) => !/^\/[!-[\]-~]+$/.test(source));
  if (odd !== undefined)
    throw invalid(`guest "${guest.name}": ${JSON.stringify(odd.source)} cannot be mounted; use a path without blanks`);
  return mounts
    .sort((a, b) => a.path.length - b.path.length)
    .map((mount, i) => ({ ...mount, staged: `${folderOf(guest)}/mounts/${i}` }));
}

/** The host-side veth devices of the container's interfaces. */
export function vethsOf(guest: Container): Tap[] {
  return (guest.spec.networks ?? []).map(({ name, bridge, vlan, macAddress }, i) => ({
    name,
    bridge,
    device: tapName(guest.vmid, guest.vethNumbers?.[i] ?? i),
    macAddress: (macAddress ?? macAddressOf(guest, guest.vmid, name)).toLowerCase(),
    ...(vlan === undefined ? {} : { vlan }),
  }));
}

/** The contents of the container's LXC config, fstab and seccomp profile, by file name. */
export function lxcFiles(guest: Container, mounts: readonly Mount[], host: LxcHost): Record<string, string> {
  const fstab = [
    // The host mounts volumes nosuid. Only this bind mount, private to the container, allows setuid.
    ...mounts.map(({ source, staged, isVolume, readOnly }) => {
      return `${source} ${staged} none bind,nodev,${isVolume ? "suid" : "nosuid"}${readOnly ? ",ro" : ""}`;
    }),
    // Hide newuidmap and newgidmap from LXC: even for root, they refuse id ranges that /etc/subuid does not list.
    ...host.idMapHelpers.map((helper) => `/dev/null ${helper} none bind`),
  ];
  const seccomp = [
    host.seccomp.trimEnd(),
    "[all]",
    // Block keyctl unless the spec allows it, because namespaces do not isolate kernel keyrings.
    ...(guest.spec.keyctl === true ? [] : [`keyctl errno ${ENOSYS}`]),
    ...BTRFS_IOCTLS.map((request) => `ioctl errno ${ENOTTY} [1,${request},SCMP_CMP_MASKED_EQ,0xFFFFFFFF]`),
  ];
  const files = { config: configOf(guest, mounts, host), fstab, seccomp };
  return Object.fromEntries(Object.entries(files).map(([name, lines]) => [name, `${lines.join("\n")}\n`]));
}

/** The systemd properties of a container's unit. The container runs in a child cgroup, so cannot raise the limits. */
export function unitProperties(guest: Container): string[] {
  const { cpus, memoryBytes, spec } = guest;
  return [
    "Delegate=yes",
    "OOMPolicy=continue",
    `MemoryMax=${memoryBytes}`,
    `MemorySwapMax=${spec.swap === undefined ? 0 : bytesOf(spec.swap)}`,
    ...(cpus === 0 ? [] : [`CPUQuota=${cpus * 100}%`]),
    `ExecStop=-lxc-stop -P ${CONTAINERS} -n ${guestId(guest)}`,
  ];
}

function configOf(guest: Container, mounts: readonly Mount[], { hasAppArmor }: LxcHost): string[] {
  const { spec } = guest;
  const folder = folderOf(guest);
  const ids = (["User", "Group"] as const).flatMap((kind) =>
    rangesOf(spec, kind).map(
      (r) => `lxc.idmap = ${kind === "User" ? "u" : "g"} ${r.containerId} ${r.hostId} ${r.count}`,
    ),
  );
  const unprivileged = [
    `lxc.include = ${LXC_DEFAULTS}/userns.conf`,
    ...ids,
    // Keep /sys read-only, or the container's systemd-networkd would wait for udev.
    "lxc.mount.auto = sys:mixed",
    // Drop capabilities that do not work in a user namespace, so that systemd skips the units that need them.
    "lxc.cap.drop = sys_module sys_rawio sys_time",
  ];
  const nesting = [
    // Linux lets a nested container mount proc and sysfs only if the outer one has mounts of them with nothing hidden.
    "lxc.mount.entry = proc dev/.lxc/proc proc create=dir,optional 0 0",
    "lxc.mount.entry = sys dev/.lxc/sys sysfs create=dir,optional 0 0",
    ...(hasAppArmor ? ["lxc.apparmor.allow_nesting = 1"] : []),
  ];
  return [
    `lxc.include = ${LXC_DEFAULTS}/common.conf`,
    ...(idMapOf(spec) === undefined ? [] : unprivileged),
    `lxc.uts.name = ${hostnameOf(guest).split(".")[0]}`,
    `lxc.seccomp.profile = ${folder}/seccomp`,
    ...(hasAppArmor ? ["lxc.apparmor.profile = generated"] : []),
    ...(spec.nesting === true ? nesting : []),
    // Keep all processes in the unit's cgroup, so that systemd accounts for, limits and kills them.
    "lxc.cgroup.relative = 1",
    "lxc.tty.max = 0",
    `lxc.console.logfile = ${folder}/console.log`,
    "lxc.console.size = 256KB",
    "lxc.console.rotate = 1",
    "lxc.hook.version = 1",
    // Omit LXC's mount option `create=dir`, which would follow the container's symlinks to create the mount point.
    ...mounts.map(({ staged, path }) =>
      path === "/" ? `lxc.rootfs.path = dir:${staged}` : `lxc.mount.entry = ${staged} ${path.slice(1)} none bind 0 0`,
    ),
    ...networkLines(guest),
    ...(spec.config === undefined ? [] : [`lxc.include = ${imageFile(spec.config)}`]),
  ];
}

/** The `lxc.net.*` lines of a container's config. LXC sets static IP addresses, so they work in any distribution. */
function networkLines(guest: Container): string[] {
  const lines = vethsOf(guest).flatMap(({ name, bridge, device, macAddress, vlan }, i) => {
    const { address, gateway, ipv6Address, ipv6Gateway } = guest.spec.networks?.[i] ?? {};
    const settings = {
      type: "veth",
      name,
      link: bridge,
      "veth.pair": device,
      "veth.vlan.id": vlan,
      hwaddr: macAddress,
      flags: "up",
      "ipv4.address": address,
      "ipv4.gateway": gateway,
      "ipv6.address": ipv6Address,
      "ipv6.gateway": ipv6Gateway,
    };
    return Object.entries(settings).flatMap(([key, value]) =>
      value === undefined ? [] : `lxc.net.${i}.${key} = ${value}`,
    );
  });
  return lines.length > 0 ? lines : ["lxc.net.0.type = empty"];
}
