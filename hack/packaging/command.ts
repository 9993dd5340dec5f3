/** `make dist [URL=…]`: writes the files of a release into build/dist. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { writeRelease } from "./index.ts";

const out = join(import.meta.dirname, "../../build/dist");

try {
  // The modes of the packed files must not depend on who builds them.
  process.umask(0o022);
  rmSync(out, { recursive: true, force: true });
  await writeRelease(out, process.argv[2] ?? "", (line) => process.stdout.write(`${line}\n`));
} catch (error) {
  if (!(error instanceof QuorateError)) throw error;
  process.stderr.write(`dist: ${error.message}\n`);
  process.exitCode = 1;
}
