/** Runs in the VM of shares.lab.test.ts, whose servers export /srv/share on loopback. Prints each case's result. */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { BackupStoreSpec, FolderStore } from "../../../../crds/index.ts";
import { type Host, localHost } from "../../../host/index.ts";
import { load, openBackup } from "../load.ts";
import { removeLeftAccess, withRepository } from "../repository.ts";
import type { Restic } from "../restic.ts";
import { save } from "../save.ts";
import { mountShare, shareOf } from "../shares.ts";

const [MIB, SHARES, PASSWORD, server] = [2 ** 20, "/run/quorate/shares", "a, b=c%d", "127.0.0.1"];
const { signal } = new AbortController();
const local = localHost();
const host: Host = {
  ...local,
  run: (command, args, options) => {
    assert.ok(!args.join().includes(PASSWORD));
    return local.run(command, args, options);
  },
};
const sh = (line: string) => String(execSync(line));
const isMounted = () => readFileSync("/proc/mounts", "utf8").includes(SHARES);

async function inStore<T>(folder: FolderStore, work: (restic: Restic) => Promise<T>, password = PASSWORD) {
  const texts = { RESTIC_PASSWORD: "correct horse", username: "backup\n", password: `${password}\r\n` };
  const secret = Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, Buffer.from(text)]));
  const store = { metadata: { name: "vault" }, spec: { secretName: "vault", folder } as BackupStoreSpec };
  try {
    return await withRepository({ host, program: "/mnt/restic", holder: "test", store, secret, signal }, work);
  } finally {
    assert.deepEqual([isMounted(), readdirSync(SHARES)], [false, []]);
  }
}

async function roundTrip(folder: FolderStore): Promise<void> {
  sh(`cp -r /mnt/repository /srv/share${folder.path}; chown -R backup /srv/share; rm -rf /tmp/*; mkdir /tmp/scratch`);
  const data = randomBytes(3 * MIB);
  const changesSince = async () => ({ written: [[MIB, 9] as const], freed: [] });
  const backUp = (name: string) => {
    writeFileSync("/tmp/disk", data);
    const label = { namespace: "lab", guest: "web", uid: "u", name, timeMs: Date.now() };
    const disks = [{ name: "root", path: "/tmp/disk", version: name, changesSince }];
    return inStore(folder, (it) =>
      save(it, { label, disks, manifests: {}, folder: "/tmp/stage", lastBackupFile: "/tmp/last" }),
    );
  };
  const first = await backUp("first");
  data.write("different", MIB);
  const { id, readBytes } = await backUp("second");
  assert.equal(readBytes, MIB);
  writeFileSync("/tmp/restored", "");
  await inStore(folder, async (restic) => {
    assert.ok(isMounted());
    await restic.run(["forget", "--prune", first.id]);
    const backup = await openBackup(restic, { id, guest: "web", namespace: "lab" });
    await load(restic, backup, [{ name: "root", path: "/tmp/restored", scratch: "/tmp/scratch" }]);
  });
  assert.ok(readFileSync("/tmp/restored").equals(data));
  assert.deepEqual(readdirSync(`/srv/share${folder.path}/snapshots`), [id]);
}

const nfs = { path: "/nfs", nfs: { server, export: "/srv/share" } };
const cifs = { path: "/cifs", cifs: { server, share: "backups" } };
const refused = (reason: string, folder: FolderStore, password?: string) =>
  assert.rejects(
    inStore(folder, (restic) => restic.list(), password),
    { reason },
  );

const CASES: Record<string, () => Promise<unknown>> = {
  "NFS 4": () => roundTrip(nfs),
  "NFS 3": () => roundTrip({ path: "/nfs3", nfs: { ...nfs.nfs, version: "3" } }),
  CIFS: () => roundTrip(cifs),
  "a new repository": () => inStore({ ...cifs, path: "/new/lab" }, (restic) => restic.run(["init"])),
  "a wrong password": () => refused("StoreAccessDenied", cifs, "other"),
  "a wrong name": async () => {
    await refused("StoreAccessDenied", { ...nfs, nfs: { server, export: "/srv/none" } });
    await refused("StoreMissing", { ...cifs, cifs: { server, share: "none" } });
  },
  "a share that is unmounted during a run": () =>
    inStore(nfs, async (restic) => {
      sh(`umount ${SHARES}/*`);
      await assert.rejects(restic.run(["init"]), { reason: "StoreAccessDenied" });
      assert.equal(sh(`find ${SHARES} -mindepth 2`), "");
    }),
  "the mount of a killed agent": async () => {
    await mountShare(host, "vault", (await shareOf(nfs, assert.fail)) ?? assert.fail(), "left", signal);
    await removeLeftAccess(host);
    assert.deepEqual([isMounted(), readdirSync("/srv/share/nfs/snapshots").length], [false, 1]);
  },
  "servers that are away": async () => {
    sh("rpc.nfsd 0; pkill -x smbd; while pgrep -x smbd -r R,S,D; do sleep 1; done");
    for (const folder of [nfs, cifs]) await refused("StoreUnreachable", folder);
  },
};

sh(`printf '%s\\n' '${PASSWORD}' '${PASSWORD}' | smbpasswd -s -a backup`);
for (const [name, play] of Object.entries(CASES)) {
  const failure = await play().then(
    () => undefined,
    (error: Error) => error.stack,
  );
  process.stdout.write(failure === undefined ? `holds: ${name}\n` : `fails: ${name}: ${failure}\n`);
}
process.stdout.write(`cases: ${Object.keys(CASES).length}\n`);
