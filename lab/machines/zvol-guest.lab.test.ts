import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { bundleProgram } from "../../image/index.ts";
import { run } from "../index.ts";
import { makeSecondDisk } from "./disk-image.ts";
import { Machine, SECOND_DISK, whyNoMachine } from "./machine.ts";

const skip = whyNoMachine() ?? (process.env.QUORATE_LONG !== "1" && "needs ZFS in the kernel: make test-long");

/** The machine borrows the QEMU that it runs in. Systemd needs its bus to show that it can confine. */
const PACK_QEMU = `tar -chf "$1/qemu.tar" /usr/bin/qemu-system-x86_64 /usr/lib/*/qemu/accel-tcg-x86_64.so /usr/share/seabios /usr/share/qemu/*.bin \
  $(ldd /usr/bin/qemu-system-x86_64 | grep -o '/lib/[^ ]*' | sed s,^,/usr,)
  cd "$1"; apt-get download dbus dbus-bin dbus-daemon dbus-session-bus-common dbus-system-bus-common libdbus-1-3 libexpat1`;
const PLAY = `dpkg -i ${SECOND_DISK}/*.deb; systemctl daemon-reload; systemctl start dbus
  tar -xf ${SECOND_DISK}/qemu.tar -C / --skip-old-files; ip link set lo up
  truncate -s 256M /srv/tank; zpool create tank /srv/tank; zfs create tank/n1; zfs create tank/n2
  ${SECOND_DISK}/node ${SECOND_DISK}/lib/play.mjs`;

test("a confined machine writes to its zvol, and goes on from the copy, there and back", { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-zvol-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [files, secondDisk] = [`${folder}/files`, `${folder}/disk.raw`];
  await bundleProgram(files, { play: join(import.meta.dirname, "zvol-guest.ts") });
  copyFileSync(process.execPath, `${files}/node`);
  await run(["sh", "-ec", PACK_QEMU, "sh", files], { timeoutMs: 120_000 });
  await makeSecondDisk(files, secondDisk);
  const machine = await Machine.start({ name: "zvol-guest", purpose: "Storage", secondDisk });
  t.after(() => machine.end());
  await machine.mountSecondDisk();
  const { stdout } = await machine.run(["sh", "-ec", PLAY], { timeoutMs: 900_000 });
  assert.deepEqual(stdout.match(/^boot .*/gm), [
    "boot #1 on n1, full",
    "boot #2 on n2, incremental",
    "boot #3 on n1, incremental",
  ]);
});
