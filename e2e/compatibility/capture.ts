/** Reads what a release has stored on a lab. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { Lab, LabHost } from "../lab/index.ts";
import { type Administrator, HOSTS } from "../scenarios/all-features.ts";
import type { StoredObject, StoredOnHost } from "./fixtures.ts";

const STATE = "/var/lib/quorate";
/** These exist only during an operation, so each host keeps copying them to SEEN. */
const TRANSIENT = ["takeover", "moves", "arriving", "handovers", "restores", "sources", "volume-sources"].map(
  (folder) => `${STATE}/${folder}/*`,
);
const SEEN = "/run/seen";
/** Small files, but no keys and no images. */
const FIND_FILES = `find /etc/quorate/keeper.json /etc/corosync/corosync.conf ${STATE} /run/quorate ${SEEN} /srv/btrfs \\
  \\( -name identity -o -name images -o -name live -o -name last -path '/srv/*' -o -name base -o -name versions -o -name '.*' -o -path /run/quorate/backups \\) -prune \\
  -o -type f -size -64k ! -name '*.log' ! -name '*.lock' ! -name '*.psk' -exec grep -Il . {} + 2>/dev/null || true`;
/** Long timeouts, so that load on this machine resets no host. */
export const TIMINGS = { tokenMilliseconds: 15_000, ha: { watchdogTimeoutSeconds: 60 } };
/** The objects that say where a guest's data are. */
export const DATA_KINDS = "clusters,guests,haresources,replicationjobs,diskinventories,recoverypoints";

/** @returns a function that runs an action, unless the lab has its result from an earlier run */
export function stepsOn(lab: Lab, commit: string) {
  return async <T>(name: string, action: () => Promise<T>): Promise<T> => {
    const file = `${lab.shared}/${commit}-${name}.json`;
    if (!existsSync(file)) {
      console.error(name);
      writeFileSync(file, JSON.stringify({ result: await action() }));
    }
    return JSON.parse(readFileSync(file, "utf8")).result;
  };
}

export async function copyTransientFiles(lab: Lab): Promise<void> {
  const script = `mkdir -p ${SEEN}; while sleep 0.05; do for f in ${TRANSIENT.join(" ")}; do
    [ -f "$f" ] && cp --parents "$f" ${SEEN}; done; done`;
  for (const host of HOSTS) await lab.host(host).run("systemd-run", ["sh", "-c", script.replaceAll("$", "$$$$")]);
}

export async function objectsOf(
  sites: readonly Administrator[],
  kinds = "quorate,leases,configmaps",
): Promise<StoredObject[]> {
  const lists = await Promise.all(sites.map((site) => site.list<StoredObject>(`${kinds} --show-managed-fields`)));
  return lists.flat().filter(({ metadata }) => metadata.name !== "kube-root-ca.crt");
}

export async function storedOn(host: LabHost): Promise<StoredOnHost> {
  const files: Record<string, string> = {};
  const root = await host.livePath("/");
  for (const path of lines(await host.output("sh", ["-c", FIND_FILES])))
    files[path.replace(SEEN, "")] = readFileSync(`${root}${path}`, "utf8");
  const listed = await host.output("zfs", ["list", "-H", "-r", "-t", "all", "-o", "name,origin", "tank/guests"]);
  const rows = lines(listed).map((line) => line.split("\t"));
  const datasets: StoredOnHost["datasets"] = {};
  for (const [name = ""] of rows) {
    const properties = ["get", "-H", "-s", "local,received", "-o", "property,value", "all", name];
    // A job may have removed the snapshot since.
    const { stdout, exitCode } = await host.run("zfs", properties, { exitCodes: [0, 1] });
    if (exitCode === 0) datasets[name] = Object.fromEntries(lines(stdout).map((line) => line.split("\t")));
  }
  const origins = Object.fromEntries(rows.filter(([, origin]) => origin !== "-"));
  const subvolumes = lines(await host.output("btrfs", ["subvolume", "list", "/srv/btrfs"]));
  return { files, datasets, origins, subvolumes: subvolumes.map((line) => line.replace(/^.* path /, "")) };
}

function lines(text: string): string[] {
  return text.split("\n").filter((line) => line !== "");
}
