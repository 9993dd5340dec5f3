/**
 * Writes the parts of the manual that follow from the code: the timing tables, the table of locks and the lists of
 * host files. Run by `make generate`.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withTable } from "../../crds/codegen/generated-tables.ts";
import { hostFilesTable, removalCommand } from "./host-files.ts";
import { conflictTable } from "./locks.ts";
import { TIMING_TABLES } from "./timings.ts";

const root = join(import.meta.dirname, "../..");

/** The content of each page with generated parts, by its path from the root of the project. */
export function generatedPages(): Map<string, string> {
  const pages = new Map<string, string>();
  const fill = (page: string, source: string, table: string) =>
    pages.set(page, withTable(pages.get(page) ?? readFileSync(join(root, page), "utf8"), source, table));
  for (const { page, name, render } of TIMING_TABLES) fill(page, `deriveTimings (${name})`, render());
  fill("docs/internals/locks.md", "agent/runtime/locks/conflicts.ts", conflictTable());
  fill("docs/reference/host-files.md", "agent/runtime/paths.ts", hostFilesTable());
  fill("docs/how-to/uninstall.md", "agent/runtime/paths.ts", removalCommand());
  return pages;
}

if (import.meta.main) {
  for (const [path, text] of generatedPages()) writeFileSync(join(root, path), text);
}
