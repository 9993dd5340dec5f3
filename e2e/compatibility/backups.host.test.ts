/** A repository that an earlier release wrote, listed and restored by today's code with real restic. */
import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { it } from "node:test";
import { loadedFolder } from "../../agent/protection/backups/files.ts";
import { load, openBackup } from "../../agent/protection/backups/load.ts";
import { STORAGES, storeAt } from "../../agent/protection/backups/testing/index.ts";
import { openScratch } from "../../agent/storage/drivers/index.ts";
import { btrfsMissing, startBtrfsNode } from "../../agent/storage/drivers/testing/index.ts";
import { repositoryPath } from "./fixtures.ts";
import { NUMBERED } from "./release.ts";

for (const commit of NUMBERED)
  it(`restores the machine and the container that ${commit} backed up`, { skip: btrfsMissing() }, async () => {
    await using node = await startBtrfsNode(256 * 2 ** 20);
    const { host } = node;
    const restore = async (guest, vmid, pathIn) => {
      const scratch = await openScratch(host, STORAGES.Btrfs, vmid);
      await host.run("touch", [`${scratch}/disk.raw`], { timeoutMs: 60_000 });
      const target = { name: "root", path: pathIn(scratch), scratch };
      const store = storeAt(host, { folder: { path: repositoryPath(commit) } });
      await store(async (restic) => load(restic, await openBackup(restic, { guest, namespace: "lab" }), [target]));
      return host.path(target.path);
    };

    const disk = Buffer.alloc(2 * 2 ** 20);
    disk.write("kept\n", 2 ** 20);
    assert.ok(readFileSync(await restore("small", 100, (scratch) => `${scratch}/disk.raw`)).equals(disk));

    const note = `${await restore("ct1", 101, (scratch) => loadedFolder(scratch, "root"))}/note`;
    const { uid, gid, mode } = statSync(note);
    assert.deepEqual([readFileSync(note, "utf8"), uid, gid, mode & 0o777], ["kept\n", 100_033, 100_044, 0o640]);
  });
