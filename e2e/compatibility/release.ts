/** Earlier releases, taken from the history of this repository. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { execa } from "execa";
import { imageConfig, programVersion } from "../../hack/image/index.ts";
import { type Lab, waitFor } from "../lab/index.ts";
import { Installed, type Packages } from "../lab/installed/index.ts";
import { ensureBinaries } from "../tools/index.ts";

export const ROOT = resolve(import.meta.dirname, "../..");

/** 0.3.0, from which the lab tests upgrade. */
export const LATEST = "bfa8d9cb";
/** The releases with synchronous replication and storage moves: 0.3.0 and 0.2.0. */
export const WITH_CLONES = [LATEST, "a4e9065d"];
/** The releases with backups and mirrors: those, and 0.1.0. */
export const NUMBERED = [...WITH_CLONES, "7c5deadd"];
/** The second preview. */
export const RELEASED = "822b3aa";
/** The first preview, which stored the former names. */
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

/**
 * Builds the image of a release and installs its chart, both by the release's own code. The result applies its examples
 * and runs its plugin.
 */
export async function installRelease(lab: Lab, commit: string, values: readonly string[] = []): Promise<Installed> {
  const folder = await checkOut(commit);
  const module = (await import(join(folder, "e2e/lab/installed/installed.ts"))) as { Installed: typeof Installed };
  // A release would compile its own Helm.
  process.env.KUBEBUILDER_ASSETS ||= dirname((await ensureBinaries(["helm"])).helm);
  return module.Installed.install(lab, { values });
}

/** Runs `make dist`. @returns its chart and image, and the folder in which its npm package is installed */
export async function makeDist(): Promise<Packages & { readonly plugin: string }> {
  const [dist, prefix, version] = [join(ROOT, "build/dist"), join(ROOT, "build/releases/npm"), programVersion()];
  await execa("make", ["dist"], { cwd: ROOT });
  rmSync(prefix, { recursive: true, force: true });
  await execa("npm", ["install", "--global", "--prefix", prefix, join(dist, `quorate-${version}.tgz`)]);
  const archive = join(dist, `quorate-image-${version}-${imageConfig().architecture}.tar`);
  const image = { name: `docker.io/quorate/quorate:${version}`, archive };
  return { chart: join(dist, `quorate-chart-${version}.tgz`), image, plugin: prefix };
}

/** Installs this checkout's chart, and waits until all pods are replaced and the Cluster is ready. */
export async function upgradeToCheckout(lab: Lab, packages?: Packages): Promise<Installed> {
  // The pods that hold up drains have completed, and keep their image.
  const pods = ["get", "pods", "-n", "quorate-system", "-l", "app.kubernetes.io/component!=drain"];
  const query = [...pods, "-o", "jsonpath={.items[*].spec.containers[0].image}"];
  const images = async () => (await lab.kubectl(query)).trim().split(" ");
  const [old = ""] = await images();
  const installed = await Installed.install(lab, { packages });
  await waitFor(async () => !(await images()).includes(old), 240_000, "all pods to be replaced", { intervalMs: 2000 });
  await installed.untilCondition("Ready", 240_000);
  return installed;
}
