/**
 * Marker files for machines that are the source or target of a live migration. Only the migration may resume a marked
 * machine, because QEMU would not prevent source and target from running at the same time.
 */
import type { Host } from "../../../host/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";

export type MigrationEnd = "Source" | "Target";

export async function migrationEnd(host: Host, key: GuestKey): Promise<MigrationEnd | undefined> {
  return (await host.readFile(`${PATHS.migrating}/${guestId(key)}`))?.toString() as MigrationEnd | undefined;
}

/** Marks a machine as a migration's source or target. Without `end`, removes the marker. */
export async function markMigration(host: Host, key: GuestKey, end?: MigrationEnd): Promise<void> {
  const file = `${PATHS.migrating}/${guestId(key)}`;
  await (end === undefined
    ? host.removeFile(file)
    : host.writeFileAtomic(file, end, { mode: 0o600, untilReset: true }));
}
