/** What `zfs_dmu_offset_next_sync` does to a live migration of a disk file. */
import { join } from "node:path";
import { playOnZfs } from "../lab/zfs-host/play-on-zfs.ts";
import { machine, printTable } from "./table.ts";

export async function zfsHoles(): Promise<void> {
  const program = join(import.meta.dirname, "../../agent/guests/drivers/testing/zfs-holes.ts");
  const rows = (await playOnZfs(program, ["tank"])).match(/(?<=^row ).*/gm) ?? [];
  printTable(
    `20 s of mirroring a disk file on kernel ZFS; ${machine()}`,
    ["zfs_dmu_offset_next_sync", "pool syncs", "writes of the guest", "KiB left"],
    rows.map((row) => row.split(" ")),
  );
}
