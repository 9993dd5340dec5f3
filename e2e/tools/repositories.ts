/** Package repositories. Their packages are unpacked into a folder; nothing is installed on the machine. */
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";

export interface Repository {
  readonly name: string;
  /** The programs that can fetch from it, in order of preference. */
  readonly clients: readonly string[];
  /** Creates `prefix` and unpacks the packages there, without dependencies: the programs need only the C library. */
  unpack(client: string, packages: readonly string[], version: string, prefix: string): Promise<void>;
}

const TIMEOUT_MS = 15 * 60_000;

export const CONDA_FORGE: Repository = {
  name: "conda-forge",
  clients: ["micromamba", "mamba", "conda"],
  async unpack(client, packages, version, prefix) {
    const channel = ["--override-channels", "--channel", "conda-forge"];
    const pins = packages.map((name) => `${name}==${version}`);
    await run(client, ["create", "--yes", "--quiet", "--no-deps", "--prefix", prefix, ...channel, ...pins]);
  },
};

/** Debian's archive. Its `version` is a suite, because the mirrors keep only the latest revision of a package. */
export const DEBIAN: Repository = {
  name: "Debian",
  clients: ["apt-get"],
  async unpack(apt, packages, suite, prefix) {
    mkdirSync(join(prefix, "lists/partial"), { recursive: true });
    writeFileSync(join(prefix, "sources.list"), `deb [target=Packages] ${await debianMirror(apt)} ${suite} main\n`);
    const options = [
      `Dir::Etc::SourceList=${prefix}/sources.list`,
      "Dir::Etc::SourceParts=-",
      `Dir::State::Lists=${prefix}/lists`,
      "Dir::State::Status=/dev/null",
      `Dir::Cache=${prefix}`,
    ].flatMap((option) => ["--option", option]);
    await run(apt, [...options, "update", "--error-on=any"]);
    await run(apt, [...options, "download", ...packages], prefix);
    for (const file of globSync("*.deb", { cwd: prefix })) await run("dpkg-deb", ["--extract", file, "."], prefix);
  },
};

async function debianMirror(apt: string): Promise<string> {
  const uris = await run(apt, ["indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian"]);
  const [mirror] = uris.split("\n");
  if (mirror) return mirror;
  throw new QuorateError("NoPackageSource", "apt has no source of Debian; add one and run apt-get update");
}

async function run(program: string, args: readonly string[], cwd = "."): Promise<string> {
  // Imported lazily: nearly every test loads this file, and execa has a hundred modules.
  const { execa } = await import("execa");
  return (await execa(program, args, { cwd, stdin: "ignore", timeout: TIMEOUT_MS })).stdout;
}
