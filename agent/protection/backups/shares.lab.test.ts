/**
 * Real NFS and CIFS mounts, which need a kernel that has them: Debian's, in an emulated machine without a network, with
 * both servers on its loopback.
 */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { bootstrapDebian, buildKernel, ensureHostPackages, fetchKernel, run } from "../../../e2e/lab/index.ts";
import { makeSecondDisk } from "../../../e2e/lab/machines/disk-image.ts";
import { whyNoMachine } from "../../../e2e/lab/machines/machine.ts";
import { cacheFolder, resticBinary } from "../../../e2e/tools/index.ts";
import { bundleProgram } from "../../../hack/image/index.ts";
import { quickRepository } from "./testing/index.ts";

const PACKAGES = ["nfs-kernel-server", "cifs-utils", "samba", "iproute2", "procps"];
const MODULES = [
  ...["virtio_pci", "virtio_blk", "crc32c_generic", "ext4", "nfsv3", "nfsv4", "nfsd"],
  ...["nls_utf8", "sha512_generic", "cmac", "ecb", "ctr", "ghash_generic", "gcm", "ccm", "cifs"],
];
const INIT = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin
mount -o ro,noload /dev/vdb /mnt; mount -t tmpfs tmpfs /run; ip link set lo up; hostname localhost
install -d -o backup /srv/share /run/samba /run/rpcbind
echo '/srv/share 127.0.0.1(rw,no_subtree_check,anonuid=34)' >/etc/exports
printf '[backups]\\npath=/srv/share\\nwritable=yes\\n' >/etc/samba/smb.conf
mount -t nfsd nfsd /proc/fs/nfsd; rpcbind; exportfs -r; rpc.mountd; rpc.nfsd --grace-time 10; smbd -D
/mnt/node /mnt/lib/play.mjs
echo o >/proc/sysrq-trigger; sleep 60
`;

/** @returns a folder with `vmlinux`, `initrd` and `disk.raw`, made once */
async function ensureImages(): Promise<string> {
  const key = (await run(["sha256sum"], { input: JSON.stringify([PACKAGES, MODULES, INIT]) })).stdout.slice(0, 12);
  const folder = join(cacheFolder("machines"), `shares-${key}`);
  if (existsSync(folder)) return folder;
  const work = mkdtempSync(`${folder}.building-`);
  try {
    const [out, root] = [`${work}/out`, `${work}/root`];
    mkdirSync(out);
    const files = { kernel: `${out}/vmlinux`, initrd: `${out}/initrd` };
    await buildKernel(work, { unpacked: await fetchKernel("linux-image-amd64", work), modules: MODULES, ...files });
    await bootstrapDebian(root, PACKAGES);
    await run(["sh", "-c", 'cat >"$0"; chmod +x "$0"', `${root}/sbin/init`], { input: INIT });
    await run(["mke2fs", "-q", "-t", "ext4", "-d", root, `${out}/disk.raw`, "1G"], { timeoutMs: 300_000 });
    renameSync(out, folder);
    return folder;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

test("shares are mounted only around a run, and their failures have reasons", { skip: whyNoMachine() }, async (t) => {
  await ensureHostPackages();
  const images = await ensureImages();
  const folder = mkdtempSync(join(tmpdir(), "quorate-shares-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const files = `${folder}/files`;
  await bundleProgram(files, { play: join(import.meta.dirname, "testing/shares-play.ts") });
  copyFileSync(process.execPath, `${files}/node`);
  copyFileSync(await resticBinary(), `${files}/restic`);
  quickRepository(`${files}/repository`);
  await makeSecondDisk(files, `${folder}/disk.raw`);
  const qemu = [
    ...["qemu-system-x86_64", "-nodefaults", "-display", "none", "-nic", "none", "-no-reboot"],
    ...["-M", "q35", "-accel", "tcg", "-cpu", "Westmere", "-m", "1536", "-serial", `file:${folder}/console`],
    ...["-kernel", `${images}/vmlinux`, "-initrd", `${images}/initrd`],
    ...["-append", "console=ttyS0 quiet mitigations=off norandmaps cryptomgr.notests panic=-1"],
    ...[images, folder].flatMap((at) => ["-drive", `if=virtio,format=raw,snapshot=on,file=${at}/disk.raw`]),
  ];
  await run(["setpriv", "--pdeathsig", "KILL", ...qemu], { timeoutMs: 1_200_000 });
  const said = readFileSync(`${folder}/console`, "utf8");
  t.diagnostic(said);
  assert.equal(said.match(/^holds: /gm)?.length ?? 0, Number(/^cases: (\d+)/m.exec(said)?.[1]));
});
