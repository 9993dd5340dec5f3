/** The tiny guest under Debian's libvirt, on the hosts of a lab. */
import type { LabHost } from "../lab/index.ts";
import { waitFor } from "../lab/index.ts";

const FOLDER = "/srv/btrfs/libvirt";
const IMAGES = "/var/lib/quorate/images";
const PATIENT = { timeoutMs: 300_000 };

/**
 * Replaces the daemon that Debian 13 starts. A container has no control groups to give away, and the lab's network is
 * closed.
 */
const START = `
systemctl stop 'libvirtd*'
id libvirt-qemu >/dev/null 2>&1 || useradd --system --user-group libvirt-qemu
mkdir -p /etc/libvirt ${FOLDER}
printf '%s\\n' 'user="root"' 'group="root"' 'security_driver="none"' 'cgroup_controllers=[]' 'namespaces=[]' \\
  'stdio_handler="file"' 'remember_owner=0' >/etc/libvirt/qemu.conf
printf '%s\\n' 'listen_tls=0' 'listen_tcp=1' 'auth_tcp="none"' 'auth_unix_rw="none"' 'auth_unix_ro="none"' \\
  "host_uuid=\\"$(cat /proc/sys/kernel/random/uuid)\\"" >/etc/libvirt/libvirtd.conf
systemd-run --quiet --unit=bench-libvirtd unshare --mount sh -c 'mount -t tmpfs none /run/dbus; exec libvirtd --listen'`;

/** @returns its version */
export async function startLibvirt(host: LabHost): Promise<string> {
  await host.run("sh", ["-ec", START]);
  await waitFor(() => virsh(host, "capabilities"), PATIENT.timeoutMs, "libvirtd", { intervalMs: 500 });
  return virsh(host, "--version");
}

/** Starts a machine from copies of these disks, the root first. Both hosts get fresh files. */
export async function startDomain(from: LabHost, to: LabHost, disks: readonly string[], mac: string): Promise<void> {
  for (const [i, disk] of disks.entries()) {
    const file = `${FOLDER}/${i}.raw`;
    await from.run("cp", ["--reflink=always", disk, file]);
    await to.run("sh", [
      "-ec",
      'rm -f "$1"; truncate -s "$2" "$1"',
      "sh",
      file,
      await from.output("stat", ["-c", "%s", file]),
    ]);
  }
  const disk = (
    serial: string,
    i: number,
  ) => `<disk type="file"><driver name="qemu" type="raw" discard="unmap" iothread="1"/>
    <source file="${FOLDER}/${i}.raw"/><target dev="vd${"ab"[i]}" bus="virtio"/><serial>${serial}</serial></disk>`;
  const input = `<domain type="qemu"><name>bench</name><memory unit="MiB">96</memory><features><acpi/></features>
    <iothreads>1</iothreads>
    <os><type arch="x86_64" machine="q35">hvm</type><kernel>${IMAGES}/tiny-vmlinux</kernel>
      <initrd>${IMAGES}/tiny-initrd</initrd><cmdline>console=ttyS0 quiet</cmdline></os>
    <devices>${["root", "records"].map(disk).join("")}<serial type="null"/>
      <interface type="bridge"><source bridge="br0"/><mac address="${mac}"/><model type="virtio"/><driver name="qemu"/></interface>
    </devices></domain>`;
  await from.run("sh", ["-ec", "cat >/run/bench.xml; virsh -c qemu:///system create /run/bench.xml"], {
    ...PATIENT,
    input,
  });
  // The limit of Quorate's first passes over the memory, within which this guest converges.
  await virsh(from, "migrate-setmaxdowntime", "bench", "10");
}

export async function migrateDomain(from: LabHost, to: LabHost): Promise<void> {
  const uris = [`qemu+tcp://${to.address()}/system`, `tcp://${to.address()}`];
  await virsh(from, "migrate", "--live", "--copy-storage-all", "--auto-converge", "bench", ...uris);
}

/** Ends the machine. @returns the bytes of memory that its migration to this host has sent */
export async function endDomain(host: LabHost): Promise<number> {
  const stats = await virsh(host, "domjobinfo", "bench", "--completed", "--rawstats");
  await virsh(host, "destroy", "bench");
  return Number(/memory_processed: (\d+)/.exec(stats)?.[1]);
}

function virsh(host: LabHost, ...args: string[]): Promise<string> {
  return host.output("virsh", ["-c", "qemu:///system", ...args], PATIENT);
}
