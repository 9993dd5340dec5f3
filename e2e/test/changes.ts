/** Which topics a change touches. In doubt, a topic counts as touched. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { git, ROOT } from "./files.ts";
import { filesOf, type Topic } from "./topics.ts";

/** Every test depends on these. */
const EVERYWHERE = ["package.json", "package-lock.json"];
/** A quoted path of a source file: an import, a worker or a program. It starts at the file's folder, or at the root. */
const SOURCE_PATH = /"([\w./-]+\.ts)"/g;
/** A file with such a path starts the product as a program, so its imports do not show what it tests. */
const STARTS_PRODUCT = /["/]bin\/(main\.ts|quorate|kubectl-quorate)/;
const PRODUCT = ["bin/main.ts", "hack/charts/generate.ts", "hack/image/command.ts"];
/** Files that a source finds by a pattern, so that their names are not in its text. */
const UNNAMED: readonly { readonly source: string; readonly uses: RegExp }[] = [
  { source: "hack/charts/generate.ts", uses: /^charts\/(?!.*\.(md|ts)$)/ },
  { source: "plugin/ui/files.ts", uses: /^plugin\/ui\/page\// },
  { source: "crds/surface.api.test.ts", uses: /^examples\// },
  { source: "e2e/lab/installed/installed.ts", uses: /^examples\// },
];

const texts = new Map<string, string>();

function textOf(file: string): string {
  const text = texts.get(file) ?? (existsSync(join(ROOT, file)) ? readFileSync(join(ROOT, file), "utf8") : "");
  texts.set(file, text);
  return text;
}

/** The files changed since a revision, including uncommitted and new ones. @throws Error for an unknown revision */
export function changedSince(revision: string): string[] {
  const tracked = git(["diff", "--name-only", "--no-renames", "-z", "--end-of-options", revision, "--"]);
  return (tracked + git(["ls-files", "--others", "--exclude-standard", "-z"])).split("\0").filter(Boolean);
}

export function isTouched(topic: Topic, changed: readonly string[]): boolean {
  const sources = [...sourcesOf(filesOf(topic))];
  return changed.some((file) => {
    if (UNNAMED.some(({ source, uses }) => uses.test(file) && sources.includes(source))) return true;
    if (file.endsWith(".ts")) return sources.includes(file);
    if (EVERYWHERE.includes(file) || sources.some((source) => textOf(source).includes(nameOf(file)))) return true;
    // Data may be found by a listing, and belong to the nearest code. Tests name the pages and models that they read.
    return !/\.(md|pml)$/.test(file) && sources.some((source) => dirname(source) === codeFolderOf(file));
  });
}

/** The file's base name and a closing quote, to match the end of a string literal. */
function nameOf(file: string): string {
  return `${basename(file)}"`;
}

function sourcesOf(tests: readonly string[]): Set<string> {
  const found = new Set(tests);
  for (const file of found) {
    const text = textOf(file);
    for (const [, path = ""] of text.matchAll(SOURCE_PATH)) {
      const beside = join(dirname(file), path);
      found.add(path.startsWith(".") || textOf(beside) !== "" ? beside : path);
    }
    if (file.endsWith(".lab.test.ts") || STARTS_PRODUCT.test(text)) for (const entry of PRODUCT) found.add(entry);
  }
  return found;
}

function codeFolderOf(file: string): string {
  const folder = dirname(file);
  const hasCode =
    existsSync(join(ROOT, folder)) && readdirSync(join(ROOT, folder)).some((name) => name.endsWith(".ts"));
  return hasCode || folder === "." ? folder : codeFolderOf(folder);
}
