import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { QuorateError } from "../../lib/errors.ts";
import { BUNDLES, type Bundle, bundleFolder, clientFor, fetchBundle, SERVERS } from "./bundles.ts";
import { cacheFolder } from "./cache.ts";
import { KUBERNETES_VERSION, TOOLS, type Tool, type ToolName } from "./catalogue.ts";
import { withLock } from "./lock.ts";
import { inPath, isExecutable } from "./path.ts";

export type Progress = (line: string) => void;

/** The timeout for building one program. All of them together take about nine minutes on two cores. */
const BUILD_TIMEOUT_MS = 30 * 60_000;

/** The environment that saves a third of the CPU time of a run of kubectl or helm. */
export const SHORT_LIVED_GO = { GOGC: "400", GOMAXPROCS: "1" } as const;

const toStderr: Progress = (line) => process.stderr.write(`${line}\n`);

/** The pinned restic, statically linked: from conda-forge where a client is installed, else built with Go. */
export async function resticBinary(progress = toStderr): Promise<string> {
  return (await ensureBinaries(["restic"], progress)).restic;
}

/** @throws QuorateError ToolMissing */
export async function serverBinary(name: keyof typeof SERVERS): Promise<string> {
  if (await fetchBundle(SERVERS[name], toStderr)) return join(bundleFolder(SERVERS[name]), name);
  const { from } = SERVERS[name];
  throw new QuorateError(
    "ToolMissing",
    `${SERVERS[name].name} comes from ${from.name}; put ${from.clients[0]} on the PATH`,
  );
}

/** The minor version of a program of Kubernetes: 36 for v1.36.3. */
export async function kubernetesMinor(name: ToolName, path: string): Promise<number> {
  const version =
    path === cachedPath(name) ? KUBERNETES_VERSION : (await promisify(execFile)(path, ["--version"])).stdout;
  return Number(/v1\.(\d+)/.exec(version)?.[1]);
}

/**
 * Paths of programs, each from the first place that has it: `$KUBEBUILDER_ASSETS`, the cache, a package, or a build of
 * its pinned Go module (minutes). `QUORATE_TOOLS=source` leaves out the packages, whose versions are older. Concurrent
 * processes fetch or build a program once.
 *
 * @throws QuorateError `environment` when something must be built and there is no Go toolchain, or the build fails.
 */
export async function ensureBinaries<N extends ToolName>(
  names: readonly N[],
  progress: Progress = toStderr,
): Promise<Record<N, string>> {
  await fetchMissing(names, progress);
  const missing = names.filter((name) => findBinary(name) === undefined);
  for (const [index, name] of missing.entries()) {
    await buildOnce(name, progress, missing.length > 1 ? ` (${index + 1} of ${missing.length})` : "");
  }
  return Object.fromEntries(names.map((name) => [name, findBinary(name) ?? cachedPath(name)])) as Record<N, string>;
}

/** Fetches the missing programs: from different repositories in parallel, but one bundle at a time from each. */
async function fetchMissing(names: readonly ToolName[], progress: Progress): Promise<void> {
  const needed = names.filter((name) => findBinary(name) === undefined).flatMap((name) => bundleOf(name) ?? []);
  const queues = Map.groupBy(new Set(needed), (bundle) => bundle.from);
  await Promise.all(
    [...queues.values()].map(async (queue) => {
      for (const bundle of queue) await fetchBundle(bundle, progress);
    }),
  );
}

function bundleOf(name: ToolName): Bundle | undefined {
  const choice = process.env.QUORATE_TOOLS || "packages";
  if (choice === "source") return undefined;
  if (choice === "packages") return BUNDLES.find((bundle) => bundle.programs.includes(name));
  throw new QuorateError("InvalidOption", `QUORATE_TOOLS is "${choice}"; set it to packages or source`);
}

function canFetch(name: ToolName): boolean {
  const bundle = bundleOf(name);
  return bundle !== undefined && clientFor(bundle) !== undefined;
}

/** The path of a program that is there already, or undefined: then `ensureBinaries` would fetch or build it. */
export function findBinary(name: ToolName): string | undefined {
  const assets = process.env.KUBEBUILDER_ASSETS;
  const bundle = bundleOf(name);
  const candidates = [assets && join(assets, name), bundle && join(bundleFolder(bundle), name), cachedPath(name)];
  return candidates.find((path) => path && isExecutable(path));
}

/** Why these programs cannot be found, fetched or built on this machine; undefined if they can. */
export function whyNotAvailable(names: readonly ToolName[]): string | undefined {
  const missing = names.filter((name) => findBinary(name) === undefined && !canFetch(name));
  if (missing.length === 0 || goToolchain() !== undefined) return undefined;
  return `${missing.join(", ")} not found in $KUBEBUILDER_ASSETS or ${cacheFolder("tools")}, and there is no Go toolchain in PATH to build from`;
}

/** The cache path of a built program. It has a hash of go.mod, go.sum and linker settings, so a new pin rebuilds it. */
export function cachedPath(name: ToolName): string {
  const tool: Tool = TOOLS[name];
  const key = createHash("sha256")
    .update(readFileSync(join(moduleFolder(tool), "go.mod")))
    .update(readFileSync(join(moduleFolder(tool), "go.sum")))
    .update(JSON.stringify(tool.linkerSettings ?? {}))
    .update(process.arch)
    .digest("hex");
  return join(cacheFolder("tools", `${tool.module}-${key.slice(0, 12)}`), name);
}

async function buildOnce(name: ToolName, progress: Progress, position: string): Promise<void> {
  const target = cachedPath(name);
  const onWait = (holder: number) => progress(`${name}: process ${holder} is building; waiting for it`);
  await withLock(join(cacheFolder("tools"), "build.lock"), onWait, async () => {
    if (isExecutable(target)) return;
    progress(`building ${name}${position} from ${TOOLS[name].package}, once; it can take minutes`);
    await build(name, target);
  });
}

async function build(name: ToolName, target: string): Promise<void> {
  const tool: Tool = TOOLS[name];
  const go = goToolchain();
  if (go === undefined)
    throw new QuorateError(
      "ToolMissing",
      `${name} must be built, and there is no Go toolchain in PATH; install Go 1.27 or set KUBEBUILDER_ASSETS`,
    );
  const settings = Object.entries(tool.linkerSettings ?? {}).flatMap(([variable, value]) => [
    "-X",
    `${variable}=${value}`,
  ]);
  const unfinished = `${target}.${process.pid}.building`;
  const args = [
    "build",
    "-trimpath",
    "-buildvcs=false",
    "-mod=readonly",
    "-ldflags",
    ["-s", "-w", ...settings].join(" "),
    "-o",
    unfinished,
    tool.package,
  ];
  const env = { ...process.env, CGO_ENABLED: "0", GOFLAGS: "", GOWORK: "off" };
  mkdirSync(join(target, ".."), { recursive: true });
  try {
    await promisify(execFile)(go, args, {
      cwd: moduleFolder(tool),
      env,
      timeout: BUILD_TIMEOUT_MS,
      maxBuffer: 64 << 20,
    });
    renameSync(unfinished, target);
  } catch (error) {
    const stderr = (error as { stderr?: string }).stderr ?? String(error);
    const lastLines = stderr.trim().split("\n").slice(-8).join("\n");
    throw new QuorateError("BuildFailed", `building ${name} in ${moduleFolder(tool)} failed:\n${lastLines}`, {
      cause: error,
    });
  } finally {
    rmSync(unfinished, { force: true });
  }
}

function moduleFolder(tool: Tool): string {
  return join(import.meta.dirname, tool.module);
}

function goToolchain(): string | undefined {
  return inPath("go", ["/usr/local/go/bin"]);
}
