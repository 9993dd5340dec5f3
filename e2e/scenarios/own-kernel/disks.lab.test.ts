import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { onKernelZfs, playOnZfs } from "../../lab/zfs-host/play-on-zfs.ts";

test("disks on ZFS files, zvols and btrfs are exported and removed, and zeros take no space", onKernelZfs, async () => {
  const printed = await playOnZfs(join(import.meta.dirname, "disks-play.ts"), ["files", "zvols"]);
  assert.deepEqual(printed.match(/(?<=^exported 131072 bytes from ).*/gm), ["files", "zvols", "trees"]);
});
