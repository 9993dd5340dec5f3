import { createHash } from "node:crypto";
import { existsSync, globSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../lib/errors.ts";
import { cacheFolder, type Progress, withLock } from "../tools/index.ts";
import { lastLines, run } from "./run.ts";
import type { KernelMode } from "./state.ts";

/** The releases of Debian that hosts can have. */
export const SUITES = { 12: "bookworm", 13: "trixie" } as const;
export type DebianRelease = keyof typeof SUITES;

/** The release of this machine, whose apt sources name the mirror. */
const SUITE = "bookworm";
const BUILD_TIMEOUT_MS = 40 * 60_000;

const PACKAGES = [
  ...["systemd-sysv", "dbus", "kmod", "procps", "psmisc", "less", "iproute2", "iputils-ping", "ca-certificates"],
  ...["corosync", "corosync-qdevice", "corosync-qnetd"],
  ...["btrfs-progs", "e2fsprogs"],
  ...["qemu-system-x86", "qemu-utils", "ovmf", "swtpm"],
  ...["lxc", "lxcfs", "acl", "attr", "rsync"],
  ...["runc", "iptables", "nftables"],
  ...["socat", "openssl", "curl", "xz-utils", "zstd"],
];

/** For hosts that share this machine's kernel. All of Debian 13's fence agents would add 1 GB of cloud libraries. */
const CONTAINER_PACKAGES = {
  12: ["zfs-fuse", "fence-agents", "ipmitool"],
  13: ["zfs-fuse", "fence-agents-ipmilan"],
};

/** The lab runs commands in a host with its own kernel through Dropbear. */
const OWN_KERNEL_PACKAGES = ["user-mode-linux", "udev", "apparmor", "zfsutils-linux", "dropbear-bin"];

/** The component of Debian's archive that has OpenZFS. */
export const CONTRIB = ["contrib"];

/** Services that are installed but disabled, because Quorate configures and starts them. */
const DISABLED = ["corosync.service", "corosync-qnetd.service", "corosync-qdevice.service"];
const REMOVED = ["etc/corosync/corosync.conf"];

const LEFT_OUT = ["/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*", "/usr/share/info/*"];

/** @throws QuorateError `user` InvalidOption */
export function releaseNamed(name: string): DebianRelease {
  if (Object.hasOwn(SUITES, name)) return Number(name) as DebianRelease;
  throw new QuorateError("InvalidOption", `no lab has Debian "${name}"; give ${Object.keys(SUITES).join(" or ")}`);
}

type Recipe = ReturnType<typeof recipeWith>;

/** The inputs of a root file system, which form its cache key. */
function recipeWith(release: DebianRelease, more: readonly string[], kernel: KernelMode) {
  return {
    suite: SUITES[release],
    packages: [...PACKAGES, ...(kernel === "own" ? OWN_KERNEL_PACKAGES : CONTAINER_PACKAGES[release]), ...more],
    leftOut: LEFT_OUT,
    disabled: [...DISABLED, ...more.map((name) => `${name}.service`)],
    removed: REMOVED,
  };
}

/**
 * Returns a Debian root for the read-only lower layer of the hosts' overlays. Built once, then cached.
 * @param more extra packages, which get a separate root. Services of the same names are disabled
 * @throws QuorateError `environment` if the build fails
 */
export async function ensureDebianRoot(
  progress: Progress,
  release: DebianRelease,
  more: readonly string[] = [],
  kernel: KernelMode = "shared",
): Promise<string> {
  const recipe = recipeWith(release, more, kernel);
  const key = createHash("sha256").update(JSON.stringify(recipe)).digest("hex").slice(0, 12);
  const root = join(cacheFolder("lab-roots"), `debian-${recipe.suite}-${key}`);
  if (existsSync(root)) return root;
  const onWait = (holder: number) => progress(`process ${holder} builds the hosts' Debian; waiting for it`);
  await withLock(`${cacheFolder("lab-roots")}/build.lock`, onWait, async () => {
    if (existsSync(root)) return;
    progress(
      `building the hosts' Debian (${recipe.suite}, ${recipe.packages.length} packages and what they need), once; it usually takes two minutes`,
    );
    const unfinished = `${root}.building`;
    rmSync(unfinished, { recursive: true, force: true });
    await build(unfinished, recipe, kernel === "own" ? CONTRIB : []);
    renameSync(unfinished, root);
  });
  return root;
}

async function build(folder: string, recipe: Recipe, components: readonly string[]): Promise<void> {
  await bootstrapDebian(folder, recipe.packages, components, { suite: recipe.suite });
  for (const unit of recipe.disabled) {
    for (const link of globSync(`etc/systemd/system/*.wants/${unit}`, { cwd: folder })) rmSync(join(folder, link));
  }
  for (const file of REMOVED) rmSync(join(folder, file));
}

/**
 * Makes a folder with a small Debian, these packages and what they need.
 * @param components of the archive, beside `main`
 * @param how.suite another release than Debian 12, from the same mirror
 * @param how.env for the packages' scripts
 * @throws QuorateError RootNotBuilt, NoPackageSource
 */
export async function bootstrapDebian(
  folder: string,
  packages: readonly string[],
  components: readonly string[] = [],
  { suite = SUITE, env = {} }: { suite?: string; env?: Record<string, string> } = {},
): Promise<void> {
  const options = [
    "--mode=root",
    "--variant=minbase",
    '--aptopt=APT::Install-Recommends "false"',
    '--aptopt=Acquire::Languages "none"',
    "--dpkgopt=force-unsafe-io",
    ...LEFT_OUT.map((path) => `--dpkgopt=path-exclude=${path}`),
    `--include=${packages.join(",")}`,
  ];
  const input = (await aptSources(suite)).map((source) => [source, ...components].join(" ")).join("\n");
  try {
    // A killed build must leave no mounts in its folder, which the next build removes.
    const command = ["unshare", "--mount", "mmdebstrap", ...options, suite, folder, "-"];
    await run(command, { input, env, timeoutMs: BUILD_TIMEOUT_MS });
  } catch (error) {
    rmSync(folder, { recursive: true, force: true });
    const said = lastLines(error instanceof Error ? error.message : String(error), 8);
    throw new QuorateError("RootNotBuilt", `Debian ${suite} could not be built: ${said}`, {
      cause: error,
    });
  }
  // An empty file: each host has its own identity. A missing one would make systemd take this for a first boot.
  writeFileSync(join(folder, "etc/machine-id"), "");
  writeFileSync(join(folder, "etc/fstab"), "");
}

/**
 * The sources of this machine for the suite, so that a machine with a mirror of its own uses that.
 * @throws QuorateError NoPackageSource
 */
async function aptSources(suite: string): Promise<string[]> {
  const format = "$" + "(ORIGIN)\t$" + "(REPO_URI)\t$" + "(RELEASE)\t$" + "(COMPONENT)";
  const { stdout } = await run(["apt-get", "indextargets", "--format", format, "Created-By: Packages"], {
    exitCodes: [0, 100],
  });
  const own = stdout
    .split("\n")
    .map((line) => line.split("\t"))
    .filter(
      ([origin, , release, component]) => origin === "Debian" && release?.startsWith(SUITE) && component === "main",
    )
    .map(([, uri, release]) => `deb ${uri} ${release?.replace(SUITE, suite)} main`);
  if (own.length > 0) return [...new Set(own)];
  throw new QuorateError(
    "NoPackageSource",
    `apt on this machine has no source of Debian ${SUITE}, from which the hosts of a lab are made; add one and run apt-get update`,
  );
}
