/** The Node that ships with the program, in a folder that also runs as a copy on any host. */
import { chmodSync, copyFileSync, globSync, mkdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { extractPackages } from "./packages.ts";
import { withStaging } from "./staging.ts";

const installed = join(import.meta.dirname, "../../node_modules/node");

/** The Node binary that `npm ci` installed: the runtime of every part. */
export function nodeBinary(): string {
  return join(installed, "bin/node");
}

/**
 * Copies Node and its licence into `bin`. Node links to libatomic, which a minimal host lacks, so the library is put
 * beside it and the binary gets a search path for it.
 */
export async function copyNode(bin: string): Promise<void> {
  mkdirSync(bin, { recursive: true });
  const node = join(bin, "node");
  copyFileSync(nodeBinary(), node);
  chmodSync(node, 0o755);
  copyFileSync(join(installed, `node_modules/node-linux-${process.arch}/LICENSE`), `${node}.LICENSE`);
  await withStaging(async (root) => {
    await extractPackages(["libatomic1", "patchelf"], root);
    // The library's documentation folder is a link that names the package with GCC's licence.
    await extractPackages([readlinkSync(join(root, "usr/share/doc/libatomic1"))], root);
    const [library = "libatomic.so.1"] = globSync("usr/lib/*/libatomic.so.1", { cwd: root });
    copyFileSync(join(root, library), join(bin, "libatomic.so.1"));
    copyFileSync(join(root, "usr/share/doc/libatomic1/copyright"), join(bin, "libatomic.LICENSE"));
    await execa(join(root, "usr/bin/patchelf"), ["--set-rpath", "$ORIGIN", node], { timeout: 60_000 });
  });
}
