/** Earlier releases, taken from the history of this repository. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { execa } from "execa";
import type { Lab } from "../../lab/index.ts";
import type { Installed } from "../../lab/installed/index.ts";

export const ROOT = resolve(import.meta.dirname, "../..");

/** The release that users run: its manifests, commands and stored data keep working. */
export const RELEASED = "822b3aa";
/** The release before it, with the former names: its stored data keeps opening. */
export const FIRST = "ea1c963";

/** The sources of a commit, with its packages. @returns their folder */
export async function checkOut(commit: string): Promise<string> {
  const folder = join(ROOT, "build/releases", commit);
  if (existsSync(folder)) return folder;
  const staged = `${folder}.new`;
  rmSync(staged, { recursive: true, force: true });
  mkdirSync(staged, { recursive: true });
  await execa("git", ["archive", commit], { cwd: ROOT }).pipe("tar", ["-x", "-C", staged]);
  await execa("npm", ["ci", "--no-audit", "--no-fund"], { cwd: staged });
  renameSync(staged, folder);
  return folder;
}

/** Builds the image of a release and installs its chart, both by the release's own code. The result applies its examples and runs its plugin. */
export async function installRelease(lab: Lab, commit: string): Promise<Installed> {
  const module = (await import(join(await checkOut(commit), "e2e/installed/installed.ts"))) as {
    Installed: typeof Installed;
  };
  return module.Installed.install(lab);
}
