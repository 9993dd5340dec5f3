/** Converts Proxmox VE's storage.cfg to `Cluster.spec.storages`. Pure. */
import { quoted } from "../manifests.ts";
import { uniqueNames } from "../names.ts";
import { type Context, nodeOf } from "./context.ts";
import { parseSections, type Section } from "./formats.ts";
import type { Leftovers, Settings } from "./settings.ts";

const FILE = "storage.cfg";
const MAX_STORAGES = 32;
/** The storage types that count as shared, because Proxmox VE mounts them on every node. */
const NETWORK_FILE_SYSTEMS = ["nfs", "cifs", "cephfs", "glusterfs"];
const OF_THE_SYSTEM =
  /^\/(bin|boot|dev|etc|lib|lib32|lib64|proc|root|run|sbin|sys|tmp|usr)(\/|$)|^\/var(\/lib)?$|^\/var\/(lock|log|run|tmp|lib\/(containerd|corosync|etcd|kubelet|quorate))(\/|$)/;

const LEFTOVERS: Leftovers = {
  advice: {
    blocksize: "adopted zvols keep theirs, and new ones have 16k",
    bwlimit: "limit the ReplicationJobs with spec.bandwidth",
    is_mountpoint: "Quorate does not check that the path is mounted, so let the host not boot without it",
  },
};

export interface StorageSpec {
  readonly name: string;
  readonly type: "ZFS" | "Btrfs" | "Directory";
  readonly dataset?: string;
  readonly path?: string;
  readonly volumeFormat?: "Block";
  readonly shared?: true | undefined;
  readonly nodeNames?: readonly string[] | undefined;
}

export interface Storage {
  readonly id: string;
  readonly type: string;
  readonly name: string;
  /** The nodes that have the storage; undefined means all. */
  readonly nodeNames: readonly string[] | undefined;
  /** The directory, for a file-based storage. */
  readonly path: string | undefined;
  /** The dataset, for a ZFS storage. */
  readonly dataset: string | undefined;
  readonly isShared: boolean;
  /** The raw settings, from which backup jobs read their default retention. */
  readonly settings: Settings;
  /** The entry for `Cluster.spec.storages`; undefined if the storage is not imported. */
  readonly spec: StorageSpec | undefined;
}

/** The storages by their Proxmox VE ids. */
export type Storages = ReadonlyMap<string, Storage>;

export function storagesOf(context: Context): Storages {
  const sections = parseSections(FILE, context.files.get(FILE), context.notices);
  const names = uniqueNames(sections, 40, ({ id }) => ({ wanted: id, fallback: "storage" }));
  const all = [...names].map(([section, name]) => storageOf(section, name, context));
  const placeOf = ({ spec }: Storage) => spec && `${spec.dataset ?? spec.path}/`;
  const storages = new Map<string, Storage>();
  const kept: Storage[] = [];
  // If one storage contains another, such as rpool and rpool/data, import only the inner one, which usually holds the
  // guests' disks. Sorting by descending path length gives it precedence.
  for (const storage of all.toSorted((a, b) => (placeOf(b)?.length ?? 0) - (placeOf(a)?.length ?? 0))) {
    const [{ id, settings, spec }, place] = [storage, placeOf(storage)];
    const other = kept.find((each) => place !== undefined && placeOf(each)?.startsWith(place));
    const isAlias = other !== undefined && placeOf(other) === place && other.spec?.type === spec?.type;
    const fits = other === undefined && kept.length < MAX_STORAGES;
    if (spec !== undefined && fits) kept.push(storage);
    else if (isAlias)
      settings.say(
        `storage ${id} is at the same place as ${other.id}, and becomes ${other.name} too; check its nodeNames`,
      );
    else if (spec !== undefined)
      settings.say(
        `storage ${id} is left out: ${other === undefined ? `a Cluster has at most ${MAX_STORAGES}` : `storage ${other.id} lies inside it`}; its disks move to another storage`,
      );
    storages.set(id, { ...storage, spec: isAlias ? other.spec : fits ? spec : undefined });
  }
  return new Map(all.map((storage) => [storage.id, storages.get(storage.id) ?? storage]));
}

export function storageSpecs(storages: Storages): StorageSpec[] {
  return [...new Set([...storages.values()].flatMap(({ spec }) => spec ?? []))];
}

export function isOn(node: string, { nodeNames }: Pick<StorageSpec, "nodeNames">): boolean {
  return nodeNames?.includes(node) ?? true;
}

function storageOf({ type, id, settings }: Section, name: string, context: Context): Storage {
  const listed = settings.list("nodes");
  const nodeNames =
    listed.length === 0 ? undefined : listed.flatMap((node) => nodeOf(node, settings, "nodes", context) ?? []);
  const isMounted = NETWORK_FILE_SYSTEMS.includes(type);
  const hasFiles = isMounted || type === "dir" || type === "btrfs";
  const given = hasFiles ? (settings.text("path") ?? (isMounted ? `/mnt/pve/${id}` : undefined)) : undefined;
  const path = given
    ?.split("/")
    .filter((part, index) => part !== "" || index === 0)
    .join("/");
  const dataset = type === "zfspool" ? settings.text("pool") : undefined;
  const isShared = settings.flag("shared") === true || isMounted;
  const storage = { id, type, name, nodeNames, path, dataset, isShared, settings };
  const problem = problemOf(storage);
  if (problem !== undefined) {
    settings.drop(`storage ${id} is no storage of the Cluster: ${problem}`);
    return { ...storage, spec: undefined };
  }
  if (name !== id) settings.say(`storage ${id} is named ${name}`);
  if (isMounted)
    settings.drop(
      `storage ${id}: Quorate does not mount it; mount it at ${path} on every node, by /etc/fstab, with the server and options given here`,
    );
  if (dataset !== undefined && settings.flag("sparse") !== true)
    settings.say(
      `storage ${id} reserves the whole size of a disk. Adopted zvols keep that, but new ones are thin; watch the pool's free space`,
    );
  settings.ignore("mountpoint", "maxfiles", "prune-backups", "mkdir", "create-base-path", "create-subdirs");
  settings.finish(LEFTOVERS);
  const common = { name, nodeNames };
  if (dataset !== undefined) return { ...storage, spec: { ...common, type: "ZFS", dataset, volumeFormat: "Block" } };
  if (type === "btrfs") return { ...storage, spec: { ...common, type: "Btrfs", path: path ?? "" } };
  return { ...storage, spec: { ...common, type: "Directory", path: path ?? "", shared: isShared || undefined } };
}

function problemOf({ type, nodeNames, path, dataset, settings }: Omit<Storage, "spec">): string | undefined {
  const content = settings.list("content");
  const holdsDisks =
    content.length === 0
      ? type !== "pbs" && type !== "cephfs"
      : content.some((kind) => /^(images|rootdir)$/.test(kind));
  if (settings.flag("disable") === true) return "it is disabled";
  if (!holdsDisks)
    return "it holds no disks of guests. Upload the ISOs that you need as GuestImages; its backups stay readable only for Proxmox VE";
  if (nodeNames?.length === 0) return "none of its nodes is in the cluster";
  if (path === undefined && dataset === undefined)
    return `Quorate has ZFS, btrfs and directories, and no type ${type}; its disks are imported from files into another storage`;
  const isValid =
    dataset === undefined
      ? /^(\/\w[\w.@:-]*)+$/.test(path ?? "") && !OF_THE_SYSTEM.test(path ?? "")
      : /^[a-z][\w.:-]*(\/[a-z0-9][\w.:-]*)*$/i.test(dataset) && !/^(mirror|raidz|draid|spare|log(\/|$))/.test(dataset);
  const place = dataset ?? path ?? "";
  return isValid && place.length <= 150
    ? undefined
    : `Quorate cannot use ${quoted(place)}; add a storage at another place`;
}
