import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";

const root = join(import.meta.dirname, "../..");
const pages = globSync(["*.md", "{agent,charts,docs,e2e/lab,simulator}/**/*.md"], { cwd: root });

describe("the links of the pages", () => {
  it("lead to a file, and to a heading that it has", () => {
    const broken = pages.flatMap((page) =>
      linksIn(prose(page))
        .filter(({ path, anchor }) => !leadsSomewhere(path === "" ? page : join(dirname(page), path), anchor))
        .map(({ path, anchor }) => `${page}: ${path}${anchor === "" ? "" : `#${anchor}`}`),
    );
    assert.deepEqual(broken, []);
  });

  it("lead from the index to each page", () => {
    const listed = linksIn(prose("docs/README.md")).map(({ path }) => join("docs", path));
    const unlisted = globSync("docs/*/*.md", { cwd: root }).filter((page) => !listed.includes(page));
    assert.deepEqual(unlisted, []);
  });
});

it("the pages that messages and alerts name exist", () => {
  const named = globSync("{agent,charts,controllers,crds,examples,plugin}/**/*.{ts,tpl,yaml}", { cwd: root }).flatMap(
    (file): string[] => readFileSync(join(root, file), "utf8").match(/docs\/[\w/-]+\.md/g) ?? [],
  );
  const missing = named.filter((page) => !leadsSomewhere(page, ""));
  assert.deepEqual(missing, []);
});

function leadsSomewhere(path: string, anchor: string): boolean {
  return existsSync(join(root, path)) && (anchor === "" || anchorsOf(path).has(anchor));
}

/** Links within this repository. */
function linksIn(text: string): { path: string; anchor: string }[] {
  return [...text.matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(([, path = "", anchor = ""]) => ({
    path,
    anchor,
  }));
}

/** As GitHub makes them from headings, and those that a page sets itself. */
function anchorsOf(page: string): ReadonlySet<string> {
  const text = prose(page);
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .replaceAll(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-"),
  );
  return new Set([...headings, ...[...text.matchAll(/<a id="([^"]+)">/g)].map(([, id = ""]) => id)]);
}

/** Without blocks of code: their comments look like headings. */
function prose(page: string): string {
  return readFileSync(join(root, page), "utf8").replaceAll(/^```.*?^```$/gms, "");
}
