/** A tiny guest that boots with UEFI. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type LabHost, writeCompressedKernel } from "../lab/index.ts";
import { addImage } from "./live-guest.ts";

export const VENDOR = "6f7b3c1e-52a4-4d0b-9c55-0a8e1d2f3b47";
export const MOUNT_VARIABLES = "mkdir -p /tmp/vars; mount -t efivarfs none /tmp/vars";

/** Writes the text into a file and into a new UEFI variable. Attributes 7: not volatile, for firmware and system. */
export function writeNote(text: string): string {
  const variable = `printf '\\007\\000\\000\\000${text}' >/tmp/v; cat /tmp/v >/tmp/vars/${text}-${VENDOR}`;
  return `${MOUNT_VARIABLES}; ${variable}; echo ${text} >/data/note; sync; ls /tmp/vars/${text}-*`;
}

export async function addUefiKernel(hosts: readonly LabHost[]): Promise<void> {
  using work = mkdtempDisposableSync(join(tmpdir(), "quorate-uefi-"));
  for (const name of await writeCompressedKernel(work.path)) await addImage(hosts, name, join(work.path, name));
}
