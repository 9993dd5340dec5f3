/**
 * Writes what is made of the schemas, types.ts beside this file and docs/reference/; the table of writers in docs/reference/writers.md; and what
 * tells of settings that have no effect yet, a table in docs/limits.md and admission policies. Run it after each change of a YAML file, of
 * writers.ts or of not-yet.ts:
 *
 *     node crds/generate.ts
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { withTable } from "./generated-tables.ts";
import { crdManifests } from "./manifests.ts";
import { notYetTable, renderNotYetPolicies } from "./not-yet-policies.ts";
import { renderReference } from "./reference.ts";
import { templateSchemaFiles } from "./template-schemas.ts";
import { renderTypes } from "./typescript.ts";
import { writersPage } from "./writers-table.ts";

const root = join(import.meta.dirname, "..");

/** Every generated file with its content, by path from the root of the project. */
export async function generatedFiles(): Promise<Map<string, string>> {
  const manifests = crdManifests();
  const files = new Map([...templateSchemaFiles(), ["crds/types.ts", await renderTypes(manifests)]]);
  for (const [name, text] of renderReference(manifests)) files.set(`docs/reference/${name}`, text);
  files.set("crds/admission/not-yet.yaml", renderNotYetPolicies());
  files.set("docs/reference/writers.md", writersPage());
  const limits = "docs/limits.md";
  files.set(limits, withTable(readFileSync(join(root, limits), "utf8"), "crds/not-yet.ts", notYetTable()));
  return files;
}

if (import.meta.main) {
  // All else is made of these too.
  for (const [path, text] of templateSchemaFiles()) writeFileSync(join(root, path), text);
  for (const [path, text] of await generatedFiles()) {
    const target = join(root, path);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
    console.log(relative(process.cwd(), target));
  }
}
