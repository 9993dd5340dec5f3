/** Runs a program in a machine that has ZFS in the kernel, and QEMU or LXC. */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleProgram } from "../../image/index.ts";
import { ensureHostPackages, run } from "../index.ts";
import { makeSecondDisk } from "./disk-image.ts";
import { Machine, SECOND_DISK, whyNoMachine } from "./machine.ts";

export const onKernelZfs = {
  skip: whyNoMachine() ?? (process.env.QUORATE_LONG !== "1" && "needs ZFS in the kernel: make test-long"),
};

/** The machine borrows the QEMU that it runs in. */
const PACK = {
  QEMU: `tar -chf more.tar /usr/bin/qemu-system-x86_64 /usr/lib/*/qemu/accel-tcg-x86_64.so /usr/share/seabios /usr/share/qemu/*.bin \
    /usr/share/qemu/keymaps $(ldd /usr/bin/qemu-system-x86_64 | grep -o '/lib/[^ ]*' | sed s,^,/usr,)`,
  LXC: "tar -chf more.tar /usr/bin/busybox; apt-get download lxc liblxc1 liblxc-common apparmor",
};
/** Systemd needs its bus to show that it can confine. */
const PACK_BUS =
  "apt-get download dbus dbus-bin dbus-daemon dbus-session-bus-common dbus-system-bus-common libdbus-1-3 libexpat1";
/** LXC depends on programs for its own bridge, which is not used. */
const PLAY = `dpkg -i --ignore-depends=dnsmasq-base,nftables ${SECOND_DISK}/*.deb; systemctl daemon-reload; systemctl start dbus
  tar -xf ${SECOND_DISK}/more.tar -C / --skip-old-files; ip link set lo up
  for pool; do truncate -s 4G /srv/$pool; zpool create $pool /srv/$pool; done
  export QUORATE_STORAGE=zvol; ${SECOND_DISK}/node ${SECOND_DISK}/lib/play.mjs 2>&1 | tee /dev/ttyS0`;

/** @param name of the console's log, which has the output as it comes. @returns what the program printed */
export async function playOnZfs(
  name: string,
  program: string,
  pools: readonly string[],
  runner: keyof typeof PACK = "QEMU",
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-zvol-"));
  await using made = new AsyncDisposableStack();
  made.defer(() => rmSync(folder, { recursive: true }));
  const [files, secondDisk] = [`${folder}/files`, `${folder}/disk.raw`];
  await ensureHostPackages();
  await bundleProgram(files, { play: program });
  copyFileSync(process.execPath, `${files}/node`);
  await run(["sh", "-ec", `cd "$1"; ${PACK[runner]}; ${PACK_BUS}`, "sh", files], { timeoutMs: 120_000 });
  await makeSecondDisk(files, secondDisk);
  const machine = await Machine.start({ name, purpose: "Storage", secondDisk });
  made.defer(() => machine.end());
  await machine.mountSecondDisk();
  return (await machine.run(["bash", "-eo", "pipefail", "-c", PLAY, "bash", ...pools], { timeoutMs: 1_200_000 }))
    .stdout;
}
