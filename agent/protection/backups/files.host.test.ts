import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { resticBinary } from "../../../e2e/tools/index.ts";
import type { Host } from "../../host/index.ts";
import { openScratch, removeScratch, type StorageDriver, snapshotName } from "../../storage/drivers/index.ts";
import { FILE_SYSTEM, IN_KERNEL, listing, makeArchive } from "../../storage/drivers/testing/file-systems.ts";
import { type StorageHost, startBtrfsNode } from "../../storage/drivers/testing/index.ts";
import { openStorage } from "../../storage/drivers/testing/open-storage.ts";
import { anyStorage, underTest } from "../../storage/drivers/testing/under-test.ts";
import { loadedFolder, saveFiles } from "./files.ts";
import { backupOf } from "./format.ts";
import { load, openBackup } from "./load.ts";
import { quickRepository, STORAGES, storeAt, VOLUME } from "./testing/index.ts";

const MIB = 1024 * 1024;
const volume = { sizeBytes: 32 * MIB, guest: "u100", fileSystem: FILE_SYSTEM };

describe("the backup of a file system", anyStorage, () => {
  const repository = mkdtempSync(join(tmpdir(), "quorate-files-"));
  const saved: { id: string; listing: string }[] = [];
  let here: StorageHost;
  let there: StorageHost;
  let storage: StorageDriver;
  let path: string;
  const store = (host: Host) => storeAt(host, { folder: { path: repository } });
  const sh = async (host: Host, line: string) => (await host.run("sh", ["-ec", line], { timeoutMs: 60_000 })).stdout;

  async function backUp() {
    const timeMs = Date.now() + saved.length * 1000;
    const name = snapshotName("100-backup", timeMs, new Set());
    await storage.replication?.snapshot([VOLUME], name, "100-backup");
    const view = (await storage.snapshots?.open(VOLUME, name, "test")) ?? assert.fail();
    const result = await store(here.host)((restic) =>
      saveFiles(restic, {
        label: { namespace: "lab", guest: "web", uid: "u100", name: `web-${saved.length}`, timeMs },
        fileSystems: [{ name: "root", path: view, sizeBytes: volume.sizeBytes }],
        manifests: {},
        folder: "/run/work/stage",
        isPrivileged: saved.length > 0,
      }),
    );
    await storage.snapshots?.close(VOLUME, "test");
    saved.push({ id: result.id, listing: await listing(here.host, path) });
    return result;
  }

  async function download(host: Host, config: Parameters<typeof openScratch>[1], id: string | undefined) {
    const scratch = await openScratch(host, config, 100);
    const target = { name: "root", path: loadedFolder(scratch, "root"), scratch, isPrivileged: id === undefined };
    await store(host)(async (restic) =>
      load(restic, await openBackup(restic, { id, guest: "web", namespace: "lab" }), [target]),
    );
    return target.path;
  }

  before(async () => {
    quickRepository(repository);
    [here, there] = [await underTest.start(512 * MIB), await startBtrfsNode(512 * MIB)];
    storage = openStorage(here.host, underTest.storage);
    ({ path } = await storage.ensureVolume(VOLUME, { ...volume, image: await makeArchive(here.host) }));
    await sh(
      here.host,
      `cd ${path}; chmod 000 etc/a..b; chmod 750 .; mknod dev/zero c 1 5; touch "$(printf 'odd\\n\\377')"`,
    );
    // As Samba stores the ACLs of Windows.
    if (IN_KERNEL) await sh(here.host, `setfattr -n security.NTACL -v 0x0400 ${path}/etc`);
  });
  after(async () => {
    for (const machine of [here, there]) await machine?.[Symbol.asyncDispose]();
    rmSync(repository, { recursive: true });
  });

  it("reads only the files that have changed, also if their size and time have not", async () => {
    assert.ok((await backUp()).addedBytes > MIB);
    await sh(here.host, `cd ${path}; touch -r etc/a..b was; echo other >etc/a..b; touch -r was etc/a..b; rm bin/sudo`);
    // The second backup is that of a privileged container.
    if (IN_KERNEL) await sh(here.host, `setfattr -n trusted.overlay.opaque -v y ${path}/srv`);
    const { id, addedBytes } = await backUp();
    assert.ok(addedBytes < 20_000, `${addedBytes} bytes`);
    const [snapshot] = JSON.parse(await store(here.host)((restic) => restic.run(["snapshots", "--json", id])));
    assert.ok(snapshot.summary.files_unmodified >= 3, JSON.stringify(snapshot.summary));
    assert.deepEqual([backupOf(snapshot)?.format, backupOf(snapshot)?.isComplete], [2, true]);
    assert.equal(backupOf({ ...snapshot, summary: { ...snapshot.summary, files_unmodified: 0 } })?.isComplete, false);
  });

  it("is restored completely to a new btrfs volume on another host", async () => {
    const image = await download(there.host, STORAGES.Btrfs, undefined);
    const restored = await openStorage(there.host, STORAGES.Btrfs).ensureVolume(VOLUME, { ...volume, image });
    assert.equal(await listing(there.host, restored.path), saved[1]?.listing);
  });

  it("is restored in place, and the previous content becomes a recovery point", async () => {
    const recoveryPoints = storage.recoveryPoints ?? assert.fail();
    await recoveryPoints.replace(VOLUME, await download(here.host, underTest.storage, saved[0]?.id), Date.now());
    await removeScratch(here.host, underTest.storage, 100);
    assert.equal(await listing(here.host, (await storage.activate(VOLUME, "u100")).path), saved[0]?.listing);
    const [kept = assert.fail()] = await recoveryPoints.list();
    assert.equal(await listing(here.host, (await recoveryPoints.open(kept.name)).path), saved[1]?.listing);
  });

  it("can be restored with restic alone, as the manual describes", async () => {
    const page = readFileSync(join(import.meta.dirname, "../../../docs/reference/backup-format.md"), "utf8");
    const commands = /## Get files back.*?```shell\n(.*?)```/s.exec(page)?.[1] ?? assert.fail();
    const settings = `RESTIC_REPOSITORY=${repository} RESTIC_PASSWORD='correct horse' RESTIC_CACHE_DIR=/run/cache`;
    await sh(
      there.host,
      `export ${settings} PATH=${dirname(await resticBinary())}:$PATH; cd /run/pool/guests; ${commands}`,
    );
    assert.equal(await listing(there.host, "/run/pool/guests/web/files/root"), saved[1]?.listing);
  });
});
