/**
 * The released surface: what users may rely on, one fact a line in surface.txt. This adds the entries of a checkout to
 * that list, and removes none:
 *
 *     node e2e/compatibility/surface.ts [CHECKOUT]
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { ROOT } from "./release.ts";
import { apiEntries, chartEntries, definitionsOf } from "./surface-api.ts";
import { pluginEntries, programEntries, reportEntries } from "./surface-commands.ts";
import { annotationEntries, conditionEntries, metricEntries, reasonEntries, spelledWords } from "./surface-names.ts";
import { readSources } from "./syntax.ts";

const LIST = join(import.meta.dirname, "surface.txt");
const HEADER =
  "# What users rely on. `make generate` adds lines. A line that was released never goes or changes: see docs/reference/versions.md.\n";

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

/** The entries of surface.txt. Skips the header and conflict markers, so a merge keeps both sides' lines. */
export function listed(): string[] {
  return readFileSync(LIST, "utf8")
    .split(/\r?\n/)
    .filter((line) => /^[a-z]/.test(line));
}

if (import.meta.main) {
  const { entries } = await surfaceOf(resolve(process.argv[2] ?? ROOT));
  writeFileSync(LIST, `${HEADER}${[...new Set([...listed(), ...entries])].sort().join("\n")}\n`);
  console.log("e2e/compatibility/surface.txt");
}
