/** Builds the container image without a container engine. The same inputs always give the same digests. */
import { createHash } from "node:crypto";
import {
  existsSync,
  globSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { cacheFolder, type Progress, RESTIC_VERSION, withLock } from "../../e2e/tools/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { programVersion } from "./bundle.ts";
import { makeBaseLayer, makeProgramLayer, USER_ID } from "./layers.ts";
import { nodeBinary } from "./node.ts";
import { type ImageConfig, type Layer, packLayer, writeArchive } from "./oci.ts";
import { resolvePackages } from "./packages.ts";
import { withStaging } from "./staging.ts";

export interface ImageOptions {
  /** The image's name and tag, as pods refer to it. Default: `docker.io/quorate/quorate:VERSION`. */
  tag?: string;
  /** Receives progress messages. Default: standard error. */
  progress?: Progress;
}

export interface Image {
  /** An OCI archive (a tar of an image layout). */
  archive: string;
  /** The image's full name, under which containerd imports it. */
  name: string;
  layers: readonly Layer[];
}

/**
 * Makes the container image of all parts without a container engine: a few Debian packages, Node and the bundled
 * program. The layers are cached by their content, so a change of the sources costs about two seconds.
 * Everything the program needs lies in /opt/quorate of the image, and runs from a copy of that folder on any host with
 * glibc 2.28 or later and libstdc++.
 *
 * @throws QuorateError `environment` where apt-get, dpkg-deb or GNU tar are missing; `user` for an invalid tag.
 */
export async function buildImage(options: ImageOptions = {}): Promise<Image> {
  const name = fullName(options.tag ?? `quorate/quorate:${programVersion()}`);
  const progress = options.progress ?? ((line) => process.stderr.write(`${line}\n`));
  const lock = join(cacheFolder("image"), "build.lock");
  return withLock(
    lock,
    (holder) => progress(`process ${holder} is making the image; waiting for it`),
    async () => {
      const base = await baseLayer(progress);
      const program = await programLayer();
      const layers = [base, program];
      const key = shortHash(name, RECIPE, JSON.stringify(layers.map(({ digest }) => digest)));
      const archive = join(cacheFolder("image"), `quorate-${key}.tar`);
      if (!existsSync(archive))
        await withStaging((staging) => writeArchive(archive, name, imageConfig(), layers, staging));
      forgetOld([archive, ...layers.flatMap(({ file }) => [file, `${file}.json`])]);
      return { archive, name, layers };
    },
  );
}

/** Writes the files of the image into `root`, for a container engine to pack. */
export async function writeRoot(root: string): Promise<void> {
  await makeBaseLayer(root, await resolvePackages());
  await makeProgramLayer(root);
}

/**
 * Puts the program into `folder` as the image has it, with the Node of this checkout.
 * @returns the path of its command
 */
export async function installProgram(folder: string): Promise<string> {
  await makeProgramLayer(folder);
  const bin = join(folder, "opt/quorate/bin");
  symlinkSync(nodeBinary(), join(bin, "node"));
  return join(bin, "quorate");
}

/** A hash of this folder's sources. It is part of every cache key, so that a change of the build rebuilds the image. */
const RECIPE = shortHash(
  ...globSync("*.ts", { cwd: import.meta.dirname, exclude: (name) => name.includes(".test.") || name === "command.ts" })
    .sort()
    .map((file) => readFileSync(join(import.meta.dirname, file), "utf8")),
);

async function baseLayer(progress: Progress): Promise<Layer> {
  const packages = await resolvePackages();
  const node = statSync(nodeBinary());
  const key = shortHash(
    RECIPE,
    RESTIC_VERSION,
    process.version,
    String(node.size),
    ...packages.map(({ sha256 }) => sha256),
  );
  return cachedLayer(`base-${key}`, async (root) => {
    progress("making the base layer: Debian packages and Node, once; it usually takes less than a minute");
    await makeBaseLayer(root, packages);
  });
}

/** The program's layer, cached by a hash of its bundle. Bundling always runs, but a cache hit saves the packing. */
async function programLayer(): Promise<Layer> {
  return withStaging(async (root) => {
    await makeProgramLayer(root);
    const files = globSync("**", { cwd: root, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = files.map((entry) => join(entry.parentPath, entry.name)).sort();
    const key = shortHash(RECIPE, ...paths.flatMap((path) => [path.slice(root.length), readFileSync(path)]));
    return cachedLayer(`program-${key}`, root);
  });
}

/** Returns a cached layer, or packs it. @param root a folder, or a function that fills an empty one */
async function cachedLayer(name: string, root: string | ((folder: string) => Promise<void>)): Promise<Layer> {
  const file = join(cacheFolder("image"), `${name}.tar.gz`);
  const description = `${file}.json`;
  if (existsSync(description)) return { ...(JSON.parse(readFileSync(description, "utf8")) as Layer), file };
  const pack = async (folder: string) => packLayer(folder, file);
  const layer =
    typeof root === "string"
      ? await pack(root)
      : await withStaging(async (folder) => {
          await root(folder);
          return pack(folder);
        });
  // Write the description last: its presence marks the layer as complete.
  writeFileSync(`${description}.new`, JSON.stringify(layer));
  renameSync(`${description}.new`, description);
  return layer;
}

/** Removes what no build used for a day: each change of the sources leaves an archive of 50 MB. */
function forgetOld(inUse: readonly string[]): void {
  const now = Date.now();
  for (const file of inUse) utimesSync(file, now / 1000, now / 1000);
  for (const name of readdirSync(cacheFolder("image"))) {
    const file = join(cacheFolder("image"), name);
    const usedMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? now;
    if (now - usedMs > 24 * 3_600_000) rmSync(file, { force: true });
  }
}

export function imageConfig(): ImageConfig {
  const epoch = Number(process.env.SOURCE_DATE_EPOCH ?? 0);
  return {
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    user: `${USER_ID}:${USER_ID}`,
    entrypoint: ["/opt/quorate/bin/quorate"],
    environment: ["PATH=/opt/quorate/bin:/usr/sbin:/usr/bin:/sbin:/bin", "NODE_ENV=production"],
    created: new Date(epoch * 1000).toISOString(),
    labels: {
      "org.opencontainers.image.title": "quorate",
      "org.opencontainers.image.description":
        "High-availability clusters of Linux hosts with local disks, run from Kubernetes objects",
      "org.opencontainers.image.version": programVersion(),
      "org.opencontainers.image.licenses": "Apache-2.0",
    },
  };
}

/** Qualifies an image name with `docker.io/` as the kubelet does, because containerd matches only full names. */
function fullName(tag: string): string {
  if (!/^[a-z0-9][a-z0-9._/:-]*:[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$/.test(tag)) {
    throw new QuorateError("InvalidTag", `image tag "${tag}": give NAME:TAG, as quorate/quorate:0.1.0`);
  }
  const [first = "", ...rest] = tag.split("/");
  const hasRegistry = rest.length > 0 && /[.:]|^localhost$/.test(first);
  if (hasRegistry) return tag;
  return rest.length > 0 ? `docker.io/${tag}` : `docker.io/library/${tag}`;
}

function shortHash(...parts: (string | Buffer)[]): string {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(String(part.length)).update(":").update(part);
  return hash.digest("hex").slice(0, 16);
}

export { bundleProgram, programVersion } from "./bundle.ts";
export { copyRestic, makeProgramFolder } from "./layers.ts";
export { copyNode } from "./node.ts";
export { digestOf, packLayer } from "./oci.ts";
export { resolvePackages } from "./packages.ts";
export { withStaging };
