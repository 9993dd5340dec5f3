/**
 * Writes the parts of the manual that follow from the code: the timing tables, the table of locks and the list of
 * reasons. Run by `make generate`.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTable } from "../crds/codegen/generated-tables.ts";
import { conflictTable } from "./generators/locks.ts";
import { otherReasons } from "./generators/reasons.ts";
import { TIMING_TABLES } from "./generators/timings.ts";

const root = join(import.meta.dirname, "..");

/** The content of each page with generated parts, by its path from the root of the project. */
export function generatedPages(): Map<string, string> {
  const reasons = readFileSync(join(root, "docs/reference/reasons.md"), "utf8");
  const listed = withTable(reasons, "lib/errors.ts and e2e/compatibility/surface.txt", otherReasons(root, reasons));
  const pages = new Map([["docs/reference/reasons.md", listed]]);
  for (const { page, name, render } of TIMING_TABLES) {
    const text = pages.get(page) ?? readFileSync(join(root, page), "utf8");
    pages.set(page, withTable(text, `deriveTimings (${name})`, render()));
  }
  const locks = readFileSync(join(root, "docs/internals/locks.md"), "utf8");
  return pages.set("docs/internals/locks.md", withTable(locks, "agent/runtime/locks/conflicts.ts", conflictTable()));
}

if (import.meta.main) {
  for (const [path, text] of generatedPages()) writeFileSync(join(root, path), text);
}
