import { copyFileSync, cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installProgram } from "../../../hack/image/index.ts";
import { makeSecondDisk } from "./disk-image.ts";

/** Where the program is on the disk. */
export const PROGRAM = "opt/quorate";

/** Writes a disk with the bundled program, Node, and the other cluster member's units. Takes seconds, so not cached. */
export async function makeProgramDisk(disk: string): Promise<void> {
  const staging = mkdtempSync(join(tmpdir(), "quorate-program-"));
  try {
    await installProgram(staging);
    const node = join(staging, PROGRAM, "bin/node");
    rmSync(node);
    copyFileSync(process.execPath, node);
    cpSync(join(import.meta.dirname, "units"), join(staging, "units"), { recursive: true });
    await makeSecondDisk(staging, disk);
  } finally {
    rmSync(staging, { recursive: true });
  }
}
