/**
 * Copies what is made from crds/ into the chart, because helm packages only files inside of it, and adds the former
 * names. Run it after each change there:
 *
 *     node hack/charts/generate.ts
 */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { dump } from "js-yaml";
import { withFormerNames } from "../../crds/codegen/former-names-definitions.ts";
import { renderChecks } from "../../crds/codegen/former-names-policies.ts";
import { FORMER_NAMES } from "../../crds/former-names.ts";
import { crdManifests } from "../../crds/manifests.ts";
import { dashboard } from "./dashboard.ts";

const chart = join(import.meta.dirname, "../../charts/quorate");
const source = join(chart, "../../crds");

/** Maps each destination folder in the chart to its source folder. */
const COPIED = { "files/crds": source, "files/admission": join(source, "admission") };

const DASHBOARD = "files/dashboard.json";
const HEADER = "# Made from crds/ by hack/charts/generate.ts; edit it there.\n";

/** The generated files of the chart with their content, by path from the chart. */
export function generatedFiles(): Map<string, string> {
  const files = new Map<string, string>();
  for (const [target, folder] of Object.entries(COPIED)) {
    for (const file of globSync("*.yaml", { cwd: folder }).sort()) {
      files.set(`${target}/${basename(file)}`, HEADER + readFileSync(join(folder, file), "utf8"));
    }
  }
  const manifests = crdManifests();
  for (const manifest of manifests.filter(({ spec }) => spec.names.kind in FORMER_NAMES)) {
    const text = dump(withFormerNames(manifest), { lineWidth: 150, noRefs: true });
    files.set(`files/crds/${manifest.spec.names.singular}.yaml`, HEADER + text);
  }
  files.set("files/admission/former-names.yaml", HEADER + renderChecks(manifests));
  files.set(DASHBOARD, `${JSON.stringify(dashboard(), undefined, 2)}\n`);
  return files;
}

/** The generated files as they currently are on disk, by path from the chart. */
export function presentFiles(): Map<string, string> {
  const paths = globSync(["files/*/*.yaml", DASHBOARD], { cwd: chart });
  return new Map(paths.sort().map((path) => [path, readFileSync(join(chart, path), "utf8")]));
}

if (import.meta.main) {
  const wanted = generatedFiles();
  for (const path of presentFiles().keys()) if (!wanted.has(path)) rmSync(join(chart, path));
  for (const [path, content] of wanted) {
    const target = join(chart, path);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, content);
    process.stdout.write(`${relative(process.cwd(), target)}\n`);
  }
}
