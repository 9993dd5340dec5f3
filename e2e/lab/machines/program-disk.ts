import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeProgramFolder } from "../../../hack/image/index.ts";
import { makeSecondDisk } from "./disk-image.ts";

/** Where the program is on the disk. */
export const PROGRAM = "opt/quorate";

/** Writes a disk with the bundled program, Node, and the other cluster member's units. Takes seconds, so not cached. */
export async function makeProgramDisk(disk: string): Promise<void> {
  const staging = mkdtempSync(join(tmpdir(), "quorate-program-"));
  try {
    await makeProgramFolder(join(staging, PROGRAM));
    cpSync(join(import.meta.dirname, "units"), join(staging, "units"), { recursive: true });
    await makeSecondDisk(staging, disk);
  } finally {
    rmSync(staging, { recursive: true });
  }
}
