/**
 * The static files of the web UI. Its sources are served as modules with their types stripped, so there is no build
 * step. In a release bundle, the result of `pageFiles` replaces this file (hack/image/bundle.ts).
 */
import { globSync, readFileSync } from "node:fs";
import { findPackageJSON, stripTypeScriptTypes } from "node:module";
import { dirname, join } from "node:path";

/** For each library, the files that the browser loads, and its licence. */
const LIBRARIES = {
  preact: ["dist/preact.mjs", "hooks/dist/hooks.mjs", "LICENSE"],
  "@xterm/xterm": ["lib/xterm.mjs", "css/xterm.css", "LICENSE"],
  "@xterm/addon-fit": ["lib/addon-fit.mjs", "LICENSE"],
  "@novnc/novnc": [
    "core/**/*.js",
    "vendor/pako/lib/**/*.js",
    "LICENSE.txt",
    "AUTHORS",
    "docs/LICENSE.*",
    "vendor/pako/LICENSE",
  ],
};

/** The contents of the web UI's static files, by URL path. */
export function pageFiles(): Record<string, string> {
  const files: Record<string, string> = { "licenses.txt": "The page contains these libraries, unmodified.\n" };
  const plugin = join(import.meta.dirname, "..");
  for (const path of globSync(["ui/page/*.{ts,css,html,svg}", "shared/{age,console-input}.ts"], {
    cwd: plugin,
  }).sort()) {
    const text = readFileSync(join(plugin, path), "utf8");
    if (!/\.(d|test)\.ts$/.test(path)) files[path] = path.endsWith(".ts") ? stripTypeScriptTypes(text) : text;
  }
  for (const [name, patterns] of Object.entries(LIBRARIES)) {
    const cwd = dirname(findPackageJSON(name, import.meta.url) ?? "");
    for (const path of globSync(patterns, { cwd }).sort()) {
      const text = readFileSync(join(cwd, path), "utf8");
      if (/LICENSE|AUTHORS/.test(path)) files["licenses.txt"] += `\n\n===== ${name}/${path}\n\n${text}`;
      else files[`lib/${name}/${path}`] = text;
    }
  }
  return files;
}
