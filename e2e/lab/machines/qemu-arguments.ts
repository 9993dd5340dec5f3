import { existsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KEPT_ROOT, type MachineImages, SECOND_DISK_BYTES } from "./disk-image.ts";

/** Settings by purpose. Watchdogs need a clock that survives snapshot restores; ZFS needs one that is cheap to read. */
const HARDWARE = {
  Watchdogs: { mebibytes: 1024, kernel: "tsc=unstable clocksource=acpi_pm", cpu: ["Nehalem"] },
  // Westmere has AES instructions. With -icount, each instruction takes one virtual nanosecond, so results do not
  // depend on the emulator's speed or on other load.
  Bench: { mebibytes: 3072, kernel: "tsc=reliable", cpu: ["Westmere", "-icount", "shift=0"] },
  // QEMU emulates only AMD's virtualization. With -icount, a nested guest can deadlock.
  KVM: { mebibytes: 2048, kernel: "quiet tsc=reliable init_on_alloc=0", cpu: ["EPYC"] },
};

/** The addresses of a machine for KVM, and of the one server that it can reach. */
export const NETWORK = { prefix: "10.0.2.0/24", machine: "10.0.2.15/24", server: "10.0.2.100", port: 6443 };

const WATCHDOG_CARDS = ["i6300esb", "ib700", "ipmi-bmc-sim,id=bmc", "isa-ipmi-kcs,bmc=bmc"];

export type Purpose = keyof typeof HARDWARE;

interface Layout {
  readonly purpose: Purpose;
  readonly images: MachineImages;
  /** The folder for the machine's disk and sockets. */
  readonly folder: string;
  readonly console: string;
  readonly secondDisk: string | undefined;
  readonly serverPort: number | undefined;
  /** The snapshot to resume from. The devices must be the same as when it was taken. */
  readonly state: string | undefined;
}

/** The command that runs a machine. */
export function qemuArguments(layout: Layout): string[] {
  const { purpose, images, folder, console, secondDisk, serverPort, state } = layout;
  const isKvm = purpose === "KVM";
  const { mebibytes, kernel, cpu } = HARDWARE[purpose];
  const second = secondDisk ?? join(folder, "empty.raw");
  if (!existsSync(second)) {
    writeFileSync(second, "");
    truncateSync(second, SECOND_DISK_BYTES);
  }
  const disk = (id: string, file: string, more: string) => [
    ...["-drive", `if=none,id=${id},file=${file},cache=unsafe,${more}`],
    ...["-device", `virtio-blk-pci,drive=${id}`],
  ];
  return [
    ...(isKvm ? emulatorIn(join(images.folder, KEPT_ROOT)) : ["qemu-system-x86_64"]),
    ...["-nodefaults", "-no-user-config", "-display", "none"],
    ...[
      "-M",
      "q35",
      "-accel",
      `tcg,tb-size=${isKvm ? 1024 : 256}`,
      "-cpu",
      ...cpu,
      "-smp",
      "1",
      "-m",
      String(mebibytes),
    ],
    ...["-rtc", "clock=vm", "-nic", "none", "-device", "virtio-rng-pci"],
    ...["-kernel", images.kernel, "-initrd", images.initrd],
    // With random addresses, the emulator translates a program again on each start.
    ...["-append", `console=ttyS0 mitigations=off random.trust_cpu=on norandmaps ${kernel}`],
    ...["-chardev", `file,id=console,path=${console}`, "-serial", "chardev:console"],
    ...["-qmp", `unix:${join(folder, "control")},server=on,wait=off`],
    ...["-chardev", `socket,id=agent,path=${join(folder, "agent")},server=on,wait=off`, "-device", "virtio-serial-pci"],
    ...["-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"],
    ...disk("first", join(folder, "disk.qcow2"), "format=qcow2"),
    ...disk("second", second, "format=raw,readonly=on"),
    ...["-action", "watchdog=reset,reboot=shutdown,shutdown=pause"],
    // Without the cards, the only watchdog is the chipset's iTCO.
    ...(isKvm ? networkTo(serverPort) : WATCHDOG_CARDS.flatMap((card) => ["-device", card])),
    ...(state === undefined ? [] : ["-loadvm", state]),
  ];
}

/** The QEMU of another Debian, with that one's libraries and firmware. */
function emulatorIn(root: string): string[] {
  const libraries = join(root, "usr/lib/x86_64-linux-gnu");
  return [
    ...["env", `QEMU_MODULE_DIR=${libraries}/qemu`, `${libraries}/ld-linux-x86-64.so.2`, "--library-path", libraries],
    ...[`${root}/usr/bin/qemu-system-x86_64`, "-L", `${root}/usr/share/seabios`, "-L", `${root}/usr/share/qemu`],
  ];
}

/** A card on a network that leads nowhere, except to one port on this machine's loopback. */
function networkTo(port: number | undefined): string[] {
  const forward = `,guestfwd=tcp:${NETWORK.server}:${NETWORK.port}-cmd:socat - TCP:127.0.0.1:${port}`;
  const netdev = `user,id=lan,restrict=on,ipv6=off,net=${NETWORK.prefix}${port === undefined ? "" : forward}`;
  return ["-netdev", netdev, "-device", "virtio-net-pci,netdev=lan,romfile="];
}
