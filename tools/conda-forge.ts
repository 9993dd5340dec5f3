/**
 * Programs from conda-forge, which spare the first demo most of its builds. Tests never use its Kubernetes, which is
 * older than the pinned one.
 */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder } from "./cache.ts";
import { CNI_PLUGINS, RESTIC_VERSION, type ToolName } from "./catalogue.ts";
import { withLock } from "./lock.ts";

/** Programs that are taken together or not at all: a kubelet must not be newer than its API server. */
export interface Bundle<Name extends string = ToolName> {
  readonly name: string;
  readonly version: string;
  readonly packages: readonly string[];
  /** Where the packages put the programs, below the prefix. */
  readonly folder: string;
  readonly programs: readonly Name[];
}

/** conda-forge has no containerd, and its etcd is too old for this Kubernetes. */
export const BUNDLES: readonly Bundle[] = [
  {
    name: "Kubernetes",
    version: "1.34.3",
    packages: ["kubernetes-server", "kubernetes-node", "kubernetes-client"],
    folder: "bin",
    programs: ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"],
  },
  { name: "Helm", version: "4.2.0", packages: ["kubernetes-helm"], folder: "bin", programs: ["helm"] },
  { name: "CNI", version: "1.3.0", packages: ["cni-plugins"], folder: "lib/cni", programs: CNI_PLUGINS },
  { name: "restic", version: RESTIC_VERSION, packages: ["restic"], folder: "bin", programs: ["restic"] },
];

/** Servers for the long tests of backups: S3, and SFTP and REST. They are too large to build. */
export const SERVERS = {
  weed: { name: "SeaweedFS", version: "4.18", packages: ["seaweedfs"], folder: "bin", programs: ["weed"] },
  rclone: { name: "rclone", version: "1.73.3", packages: ["rclone"], folder: "bin", programs: ["rclone"] },
} satisfies Record<string, Bundle<string>>;

export const CONDA_CLIENTS = ["micromamba", "mamba", "conda"];

const FETCH_TIMEOUT_MS = 15 * 60_000;

/**
 * The folder with the programs of a bundle, which is fetched into the cache once.
 *
 * @param client path of micromamba, mamba or conda
 * @returns undefined when the bundle cannot be had; `progress` is told why.
 */
export async function fetchBundle(
  bundle: Bundle<string>,
  client: string | undefined,
  progress: (line: string) => void,
): Promise<string | undefined> {
  const { name, version, packages, folder, programs } = bundle;
  const target = join(cacheFolder("tools"), `conda-forge-${name.toLowerCase()}-${version}-${process.arch}`);
  if (existsSync(target)) return target;
  if (client === undefined) return undefined;
  const onWait = (holder: number) => progress(`process ${holder} fetches from conda-forge; waiting for it`);
  return withLock(join(cacheFolder("tools"), "conda-forge.lock"), onWait, async () => {
    if (existsSync(target)) return target;
    progress(`fetching ${name} ${version} from conda-forge, once`);
    const prefix = `${target}.fetching`;
    const channel = ["--override-channels", "--channel", "conda-forge"];
    const pins = packages.map((each) => `${each}==${version}`);
    try {
      rmSync(prefix, { recursive: true, force: true });
      // Nearly every test loads this file, and execa has a hundred modules.
      const { execa } = await import("execa");
      // The programs need only the C library of the system.
      await execa(client, ["create", "--yes", "--quiet", "--no-deps", "--prefix", prefix, ...channel, ...pins], {
        stdin: "ignore",
        timeout: FETCH_TIMEOUT_MS,
      });
      const chosen = join(prefix, "chosen");
      mkdirSync(chosen);
      for (const program of programs) renameSync(join(prefix, folder, program), join(chosen, program));
      renameSync(chosen, target);
      return target;
    } catch (error) {
      const lastLine = String(error).trim().split("\n").at(-1);
      progress(`${client} could not fetch ${pins.join(" ")} (${lastLine}); building from source instead`);
      return undefined;
    } finally {
      rmSync(prefix, { recursive: true, force: true });
    }
  });
}
