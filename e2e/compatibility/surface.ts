/**
 * The released surface: what the manual of the last release shows, one fact a line in surface.txt. At a release, this
 * rewrites the list from the checkout:
 *
 *     node e2e/compatibility/surface.ts [CHECKOUT]
 */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  annotationEntries,
  conditionEntries,
  metricEntries,
  reasonEntries,
  spelledWords,
} from "../docs/surface-names.ts";
import { readSources } from "../docs/syntax.ts";
import { ROOT } from "./release.ts";
import { apiEntries, chartEntries, definitionsOf } from "./surface-api.ts";
import { pluginEntries, programEntries, reportEntries } from "./surface-commands.ts";

const LIST = join(import.meta.dirname, "surface.txt");
const HEADER = "# What the manual of the last release shows: see docs/reference/versions.md.\n";
const WORD = /quorate\.dev\/[a-z-]+|\w+/g;

export interface Surface {
  readonly entries: ReadonlySet<string>;
  /** Whether the checkout still provides an entry of surface.txt. */
  keeps(entry: string): boolean;
}

export async function surfaceOf(root: string): Promise<Surface> {
  const [sources, definitions] = [readSources(root), definitionsOf(root)];
  const entries = new Set([
    ...apiEntries(definitions),
    ...chartEntries(root),
    ...(await pluginEntries(root)),
    ...programEntries(sources),
    ...reportEntries(sources),
    ...metricEntries(sources),
    ...annotationEntries(sources),
    ...conditionEntries(sources, definitions),
    ...reasonEntries(sources),
  ]);
  // Code may hand a reason on in ways that are not recognized. That must not count as its removal.
  const spelled = spelledWords(sources);
  const isSpelled = (entry: string) => spelled.has(/^(?:reason|condition) (\w+)$/.exec(entry)?.[1] ?? "");
  return { entries, keeps: (entry) => entries.has(entry) || isSpelled(entry) };
}

export function listed(): string[] {
  return readFileSync(LIST, "utf8")
    .split(/\r?\n/)
    .filter((line) => /^[a-z]/.test(line));
}

/** The entries that a checkout's manual shows. Only names that are found in the code can be missing from it. */
async function shownIn(root: string): Promise<string[]> {
  const pages = globSync("docs/**/*.md", { cwd: root, exclude: ["docs/internals/**"] });
  const words = new Set(pages.flatMap((page) => readFileSync(join(root, page), "utf8").match(WORD) ?? []));
  return [...(await surfaceOf(root)).entries].filter((entry) => {
    const [kind = "", name = ""] = entry.split(" ");
    return !["annotation", "condition", "reason"].includes(kind) || words.has(name);
  });
}

if (import.meta.main) {
  writeFileSync(LIST, `${HEADER}${(await shownIn(resolve(process.argv[2] ?? ROOT))).sort().join("\n")}\n`);
  console.log("e2e/compatibility/surface.txt");
}
