/** Most unit files take longer to load their imports than to run. Those of one folder therefore share a process. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./files.ts";
import { tierOf } from "./tiers.ts";

/** The simulator's tests take longest, so they form several bundles that can use both cores. */
const SIMULATOR = ["simulator/scenarios", "simulator", "simulator/disks", "simulator/sites", "simulator/sync"];
/**
 * The prefixes of the bundles' files. The costliest bundles start first, so that none ends alone on one core. The files
 * of a bundle must belong to one group, because the groups write their bundles to the same place.
 */
const PREFIXES = [...SIMULATOR, "controllers", "agent", "plugin", "crds", "lib/kube"];
const SEPARATE_PROGRAMS = /^(agent\/keeper|controllers\/relay)\//;
const BUNDLES = "build/tests/bundles";
/** Hooks outside a suite would apply to every file of a bundle. The rest is state of the process. */
const NEEDS_OWN_PROCESS = /^(before|after)(Each)?\(|^await |\bmock\.|\bprocess\.(env|on|chdir|exit)|\bregistry\b/m;

/** @returns the files to run in place of these */
export function bundled(files: readonly string[]): string[] {
  const prefixOf = (file: string) =>
    PREFIXES.toSorted((a, b) => b.length - a.length).find(
      (prefix) =>
        file.startsWith(prefix) &&
        tierOf(file) === "unit" &&
        !SEPARATE_PROGRAMS.test(file) &&
        !NEEDS_OWN_PROCESS.test(readFileSync(join(ROOT, file), "utf8")),
    );
  mkdirSync(join(ROOT, BUNDLES), { recursive: true });
  return [...Map.groupBy(files, prefixOf)].flatMap(([prefix, those]) => {
    if (prefix === undefined) return those;
    // node:test starts files in the order of their names.
    const rank = `${PREFIXES.indexOf(prefix)}`.padStart(2, "0");
    const bundle = `${BUNDLES}/${rank}-${prefix.replace("/", "-")}.test.ts`;
    writeFileSync(join(ROOT, bundle), those.map((file) => `import ${JSON.stringify(join(ROOT, file))};\n`).join(""));
    return bundle;
  });
}
