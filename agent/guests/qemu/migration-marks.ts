/** Which machines are at one end of a live migration. Only the migration lets such a machine go on: QEMU itself would run it on both hosts. */
import type { Host } from "../../host/index.ts";
import type { GuestKey } from "../driver.ts";
import { guestId } from "../names.ts";

const FOLDER = "/run/quorate/migrating";

export type MigrationEnd = "Source" | "Target";

export async function migrationEnd(host: Host, key: GuestKey): Promise<MigrationEnd | undefined> {
  return (await host.readFile(`${FOLDER}/${guestId(key)}`))?.toString() as MigrationEnd | undefined;
}

/** @param end absent: the mark is removed */
export async function markMigration(host: Host, key: GuestKey, end?: MigrationEnd): Promise<void> {
  const file = `${FOLDER}/${guestId(key)}`;
  await (end === undefined
    ? host.removeFile(file)
    : host.writeFileAtomic(file, end, { mode: 0o600, untilReset: true }));
}
