import { mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { cacheFolder } from "../../e2e/tools/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/** A Debian package as the package index of this machine names it. */
export interface DebianPackage {
  file: string;
  sha256: string;
}

/**
 * The image's Debian packages: Node's libraries, a shell, nsenter, CA certificates, os-release and licences, and
 * corosync-qnetd with the NSS tools that write its certificate database.
 */
export const PACKAGES = [
  "base-files",
  "busybox-static",
  "ca-certificates",
  "corosync-qnetd",
  "libatomic1",
  "libc6",
  "libcap2",
  "libgcc-s1",
  "libgcrypt20",
  "libgpg-error0",
  "liblz4-1",
  "liblzma5",
  "libnspr4",
  "libnss3",
  "libnss3-tools",
  "libpcre2-8-0",
  "libselinux1",
  "libsqlite3-0",
  "libstdc++6",
  "libsystemd0",
  "libzstd1",
  // For nsenter. BusyBox's version would run its own applets instead of the host's commands of the same name.
  "util-linux",
  "zlib1g",
];

/** The only executables kept from the packages. The others would need more libraries. */
const PROGRAMS = ["busybox", "certutil", "corosync-qnetd", "nsenter", "pk12util"];

/** Paths excluded from the image: documentation except licences, iconv's character sets, and packaging hooks. */
const LEFT_OUT = [
  "./usr/share/man",
  "./usr/share/lintian",
  "./usr/share/bug",
  "*/gconv",
  "./usr/share/doc/*/[!c]*",
  "./usr/share/doc/*/changelog*",
  "./etc",
  "./var",
  "./usr/share/base-files",
  "./usr/share/gcc",
  "./usr/share/bash-completion",
  "./usr/sbin",
  "./sbin",
  "./lib/systemd",
  "./lib/udev",
];

/**
 * Packages, by default the image's, in the versions of this machine's package index, sorted.
 * @throws QuorateError `environment` on a machine without apt or with empty package lists.
 */
export async function resolvePackages(names: readonly string[] = PACKAGES): Promise<DebianPackage[]> {
  let listed: string;
  try {
    // Otherwise apt names the strongest hash of the index, which on Ubuntu is SHA-512.
    const args = ["download", "--print-uris", "-o", "Acquire::ForceHash=SHA256", ...names];
    listed = (await execa("apt-get", args, { timeout: 60_000 })).stdout;
  } catch (error) {
    throw new QuorateError(
      "NoPackages",
      `the image is made from Debian packages, which apt-get on this machine does not know (${String(error).split("\n")[0]}); run apt-get update on Debian or Ubuntu`,
    );
  }
  const packages = [...listed.matchAll(/^'[^']+' (\S+) \d+ SHA256:([0-9a-f]{64})$/gm)].map(
    ([, file = "", sha256 = ""]) => ({ file, sha256 }),
  );
  if (packages.length !== names.length) {
    throw new QuorateError(
      "NoPackages",
      `apt-get names ${packages.length} of the ${names.length} packages of the image; run apt-get update`,
    );
  }
  return packages.sort((a, b) => (a.file < b.file ? -1 : 1));
}

/**
 * Unpacks packages into a root with merged /usr, downloading those that are not in the cache. apt checks their
 * signature chain.
 */
export async function unpackPackages(packages: readonly DebianPackage[], root: string): Promise<void> {
  const files = await downloaded(packages);
  for (const file of files) {
    const unpack = execa(
      "tar",
      [
        "--extract",
        "--directory",
        root,
        "--keep-directory-symlink",
        "--no-same-owner",
        ...LEFT_OUT.map((path) => `--exclude=${path}`),
      ],
      { timeout: 60_000 },
    );
    await execa("dpkg-deb", ["--fsys-tarfile", file], { timeout: 60_000, encoding: "buffer", buffer: false }).pipe(
      unpack,
    );
  }
  const programs = join(root, "usr/bin");
  for (const name of readdirSync(programs)) if (!PROGRAMS.includes(name)) rmSync(join(programs, name));
}

/** Extracts whole packages into `root`, without installing them. */
export async function extractPackages(names: readonly string[], root: string): Promise<void> {
  for (const file of await downloaded(await resolvePackages(names)))
    await execa("dpkg-deb", ["--extract", file, root], { timeout: 60_000 });
}

/** The control paragraph of each package: scanners for vulnerabilities read them in the image. */
export async function controlParagraphs(packages: readonly DebianPackage[]): Promise<{ name: string; text: string }[]> {
  const files = await downloaded(packages);
  return Promise.all(
    files.map(async (file) => {
      const { stdout } = await execa("dpkg-deb", ["--field", file], { timeout: 10_000 });
      return { name: /^Package: (\S+)$/m.exec(stdout)?.[1] ?? file, text: `${stdout}\n` };
    }),
  );
}

async function downloaded(packages: readonly DebianPackage[]): Promise<string[]> {
  const paths = packages.map(({ sha256 }) => join(cacheFolder("debian"), `${sha256}.deb`));
  const have = new Set(readdirSync(cacheFolder("debian")));
  if (packages.every(({ sha256 }) => have.has(`${sha256}.deb`))) return paths;
  const folder = mkdtempSync(join(cacheFolder("debian"), "download-"));
  try {
    const names = packages.map(({ file }) => file.slice(0, file.indexOf("_")));
    await execa("apt-get", ["download", "--quiet", ...names], { cwd: folder, timeout: 600_000 });
    for (const { file, sha256 } of packages)
      renameSync(join(folder, file), join(cacheFolder("debian"), `${sha256}.deb`));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return paths;
}
