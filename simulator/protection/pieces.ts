/** Simulates how a backup splits a disk into files ("pieces"). The first holds all data, and the others are empty. */
import type { Host } from "../../agent/host/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Disk } from "../host/disk.ts";
import type { Process } from "../process.ts";

/** The content of a dummy file for an unchanged part of a disk. restic takes its data from the previous backup. */
export const PLACEHOLDER = "placeholder";
const READ_MS = 100;

export function piecesOn(files: Disk, caller: Process): NonNullable<Host["pieces"]> {
  return {
    writePlaceholders: async (folder, placeholders) => {
      for (const [name] of placeholders) files.write(`${folder}/${name}`, PLACEHOLDER);
    },
    openReader: async (disk, folder) => {
      await caller.sleep(READ_MS);
      const image = files.read(disk);
      if (image === undefined) throw new QuorateError("StorageFailed", `${disk} is not on this host`);
      return {
        copy: async ({ name, offset }, _time, evenZeros) => {
          if (offset === 0 || evenZeros) files.write(`${folder}/${name}`, offset === 0 ? image : "");
          return offset === 0 || evenZeros;
        },
        [Symbol.asyncDispose]: async () => undefined,
      };
    },
    pour: async ({ folder, disk, pieces }) => {
      await caller.sleep(READ_MS);
      for (const { name, offset } of pieces) {
        const piece = files.read(`${folder}/${name}`);
        if (piece === undefined) throw new QuorateError("StoreDamaged", `the backup lacks ${name}`);
        if (offset === 0) files.write(disk, piece);
      }
    },
  };
}
