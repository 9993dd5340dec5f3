/** Writes what is generated from the schemas and from writers.ts: types.ts and docs/reference/api/. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { crdManifests } from "../manifests.ts";
import { renderReference } from "./reference.ts";
import { templateSchemaFiles } from "./template-schemas.ts";
import { renderTypes } from "./typescript.ts";
import { writersPage } from "./writers-table.ts";

const root = join(import.meta.dirname, "../..");

/** Every generated file with its content, by path from the root of the project. */
export async function generatedFiles(): Promise<Map<string, string>> {
  const manifests = crdManifests();
  const files = new Map([...templateSchemaFiles(), ["crds/types.ts", await renderTypes(manifests)]]);
  for (const [name, text] of renderReference(manifests)) files.set(`docs/reference/api/${name}`, text);
  files.set("docs/internals/writers.md", writersPage());
  return files;
}

if (import.meta.main) {
  // Update the GuestTemplate schemas in the YAML files first, because the types and docs are generated from them.
  for (const [path, text] of templateSchemaFiles()) writeFileSync(join(root, path), text);
  for (const [path, text] of await generatedFiles()) {
    const target = join(root, path);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
    console.log(relative(process.cwd(), target));
  }
}
