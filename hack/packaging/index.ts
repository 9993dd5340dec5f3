/** Builds the release files for this machine's architecture. SHA256SUMS is written last, and covers them all. */
import { copyFileSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { ensureBinaries, type Progress } from "../../e2e/tools/index.ts";
import {
  buildImage,
  copyRestic,
  digestOf,
  imageConfig,
  makeProgramFolder,
  programVersion,
  withStaging,
} from "../image/index.ts";
import { writeDeb, writeHostDeb } from "./deb.ts";
import { writeKrewPlugin } from "./krew.ts";
import { writeSbom } from "./sbom.ts";

export { writeHostDeb };

const repository = join(import.meta.dirname, "../..");

/**
 * Writes all release files into `out`.
 * @param url the base URL at which they will be published, for krew's manifest; may be empty
 */
export async function writeRelease(out: string, url: string, progress: Progress): Promise<void> {
  mkdirSync(out, { recursive: true });
  const sums: string[] = [];
  const add = async (...names: string[]) => {
    for (const name of names) {
      sums.push(`${(await digestOf(join(out, name))).slice("sha256:".length)}  ${name}\n`);
      progress(join(out, name));
    }
  };
  await add(await writeChart(out, progress));
  await add(await writeNpmArchive(out));
  await withProgram(async (program) => {
    await add(...(await writeKrewPlugin(program, out, url)));
    await add(await writeAgent(program, out));
  });
  await add(await writeHostDeb(out));
  await add(await writeImage(out, progress));
  await add(await writeSbom(repository, out));
  writeFileSync(join(out, "SHA256SUMS"), sums.join(""));
  progress(join(out, "SHA256SUMS"));
}

/** Only the agent's Debian package. @returns its path */
export async function writeAgentPackage(out: string): Promise<string> {
  return join(out, await withProgram((program) => writeAgent(program, out)));
}

/** Adds restic to `program`, and packs the agent. Pack the plugin first, because it does not need restic. */
async function writeAgent(program: string, out: string): Promise<string> {
  await copyRestic(program);
  return writeDeb(program, out);
}

/** Runs `work` with a folder that has the program, Node and the agent's unit. */
function withProgram<T>(work: (folder: string) => Promise<T>): Promise<T> {
  return withStaging(async (folder) => {
    await makeProgramFolder(folder);
    copyFileSync(join(import.meta.dirname, "quorate-agent.service"), join(folder, "quorate-agent.service"));
    return work(folder);
  });
}

async function writeChart(out: string, progress: Progress): Promise<string> {
  const { helm } = await ensureBinaries(["helm"], progress);
  const version = programVersion();
  const args = [
    "package",
    "charts/quorate",
    `--version=${version}`,
    `--app-version=${version}`,
    `--destination=${out}`,
  ];
  await execa(helm, args, { cwd: repository, timeout: 300_000 });
  // Rename the chart, because Helm's file name collides with that of the npm archive.
  const name = `quorate-chart-${version}.tgz`;
  renameSync(join(out, `quorate-${version}.tgz`), join(out, name));
  return name;
}

async function writeNpmArchive(out: string): Promise<string> {
  await execa("npm", ["pack", `--pack-destination=${out}`], { cwd: repository, timeout: 300_000 });
  return `quorate-${programVersion()}.tgz`;
}

async function writeImage(out: string, progress: Progress): Promise<string> {
  const name = `quorate-image-${programVersion()}-${imageConfig().architecture}.tar`;
  copyFileSync((await buildImage({ progress })).archive, join(out, name));
  return name;
}
