import { copyFileSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { addProgram, ensureGuestImages, GUEST_IMAGES, writeImage } from "./guest-images.ts";
import { ensureHostPackages } from "./packages.ts";
import { run } from "./run.ts";

const RECORDS = join(import.meta.dirname, "sqlite-records");
const SERVER = "::once:/bin/echo READY\n::respawn:/bin/nc -ll -p 7000 -e /sbin/records /data";

/** Writes the disk of a tiny guest that keeps its records in SQLite. */
export async function writeSqliteGuest(image: string): Promise<void> {
  await ensureHostPackages(undefined, ["sqlite3"]);
  using root = await unpack(join(await ensureGuestImages(() => {}), GUEST_IMAGES.rootWithAgent));
  await addProgram("/usr/bin/sqlite3", root.path);
  copyFileSync(RECORDS, join(root.path, "sbin/records"));
  // The witness syncs each second, which would hide a flush that is lost.
  const inittab = join(root.path, "etc/inittab");
  writeFileSync(inittab, readFileSync(inittab, "utf8").replace("::respawn:/sbin/witness", SERVER));
  await writeImage(root.path, image);
}

/** Replays the journal of an ext4 image, and checks it and its database. @returns the number of records, or NaN */
export async function sqliteRecordsIn(image: string): Promise<number> {
  await run(["e2fsck", "-p", "-E", "journal_only", image]);
  await run(["e2fsck", "-fn", image]);
  using files = await unpack(image);
  return Number((await run([RECORDS, files.path], { input: "check\n" })).stdout.split(" ")[1]);
}

async function unpack(image: string) {
  const folder = mkdtempDisposableSync(join(tmpdir(), "quorate-sqlite-"));
  await run(["debugfs", "-R", "rdump / .", image], { cwd: folder.path });
  return folder;
}
