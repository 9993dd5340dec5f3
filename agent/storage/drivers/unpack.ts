/**
 * Unpacks an untrusted archive. GNU tar runs as the container's root in a user namespace, so the kernel maps owners,
 * ACLs and capabilities, and denies privileged operations.
 */
import { once } from "node:events";
import type { GuestIdMapping } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { accountsOf, LIST_ACLS, needsTextAcls } from "./archive-acls.ts";
import { COPY_TIMEOUT_MS, runOnFile } from "./disk-file.ts";

export type IdMap = readonly GuestIdMapping[];

export function rangesOf(idMap: IdMap, wanted: "User" | "Group"): IdMap {
  return idMap.filter(({ type = wanted }) => type === wanted);
}

const ALL_IDS: IdMap = [{ containerId: 0, hostId: 0, count: 2 ** 32 - 1 }];
/** Tar's decompression flags, by the archive's magic bytes. */
const COMPRESSIONS = { "1f8b": "--gzip", fd377a58: "--xz", "28b52ffd": "--zstd" };
const EXTRACT = [
  ...["--extract", "--same-owner", "--same-permissions", "--xattrs"],
  ...["user.*", "security.capability", "system.posix_acl_*"].map((name) => `--xattrs-include=${name}`),
  ...["--delay-directory-restore", "--warning=no-timestamp", "--warning=no-unknown-keyword"],
];
/** Tar messages to ignore: containers get their own devices, and userland ZFS lacks ACLs and extended attributes. */
const HARMLESS =
  /: Cannot mknod: Operation not permitted$|: Operation not supported$|^tar: (Removing leading|Exiting with failure status)/;

export interface Root {
  /** Whether the image must contain /sbin/init. False if the container may be configured with another init. */
  readonly needsInit: boolean;
}

/**
 * Extracts a tar archive into `folder`, mapping its owners by `idMap`.
 * @param root set if the archive is a container's root file system
 * @throws QuorateError ImageRefused, ImageTooLarge
 */
export async function unpack(host: Host, archive: string, folder: string, idMap = ALL_IDS, root?: Root): Promise<void> {
  const head = (await runOnFile(host, "od", ["-An", "-N4", "-tx1"], archive))?.replaceAll(/\s/g, "") ?? "";
  const compression = Object.entries(COMPRESSIONS).flatMap(([magic, flag]) => (head.startsWith(magic) ? flag : []));
  using namespace = await userNamespace(host, idMap);
  // Open the archive and the folder before entering the user namespace, whose root user can access neither path.
  const reading = ["-c", 'exec "$@" <"$0"', archive];
  const inside = ["nsenter", `--user=${namespace.path}`, `--wd=${folder}`];
  const tar = (args: readonly string[], prefix: readonly string[] = []) =>
    host.run("sh", [...reading, ...prefix, ...inside, "tar", "--file=-", "--numeric-owner", ...compression, ...args], {
      timeoutMs: COPY_TIMEOUT_MS,
      exitCodes: [0, 2],
      maxOutput: 2 ** 28,
    });
  const { stdout: listing } = await tar(["--list", ...LIST_ACLS]);
  const { selection, names, members } = contentOf(listing, root !== undefined);
  const read = async (path: string) => {
    const member = members[names.indexOf(path)];
    return member === undefined ? "" : (await tar(["--extract", "--to-stdout", "--", member])).stdout;
  };
  await using accounts = needsTextAcls(listing) ? await accountsOf(host, listing, read) : undefined;
  const { stderr, exitCode } = await tar([...EXTRACT, ...(accounts ? ["--acls"] : []), ...selection], accounts?.prefix);
  const lines = stderr.split("\n").filter(Boolean);
  const faults = lines.filter((line) => !HARMLESS.test(line));
  if (faults.some((line) => /: (Disk quota exceeded|No space left on device)$|: Wrote only \d+ of/.test(line)))
    throw new QuorateError("ImageTooLarge", `image ${archive} does not fit; enlarge the volume, or free its storage`);
  const unresolved = faults.find((line) => line.includes("acl_from_text"));
  if (unresolved !== undefined)
    throw new QuorateError(
      "ImageRefused",
      `image ${archive} has an ACL with a name that its own /etc/passwd and /etc/group lack (${unresolved.slice(0, 200)}); pack it with tar --numeric-owner --xattrs --xattrs-include='*', which stores the ids`,
    );
  if (faults.length > 0 || (exitCode !== 0 && lines.length === 0))
    throw new QuorateError(
      "ImageRefused",
      `image ${archive}: ${faults.slice(0, 3).join("; ").slice(0, 400)}. It must be a whole tar archive (plain, gzip, xz or zstd) whose owners are in the guest's id map`,
    );
  if (root?.needsInit !== true || names.some((name) => /^(usr\/)?s?bin\/init$/.test(name))) return;
  const found = [...new Set(names.map((name) => name.split("/")[0]).filter(Boolean))].slice(0, 8).join(", ");
  throw new QuorateError(
    "ImageRefused",
    `image ${archive} has no /sbin/init, but ${found.slice(0, 300) || "nothing"} at its top; give the root file system of a whole Linux, not an image of Docker or an archive of a folder above the root`,
  );
}

/**
 * Selects the members to extract. LXD and Incus images keep the root in `rootfs/`, beside their metadata.
 * @returns tar's selection arguments, the selected paths, and in the same order their names in the archive
 */
function contentOf(listing: string, isRoot: boolean): { selection: string[]; names: string[]; members: string[] } {
  const members = [...listing.matchAll(/^(?:\S+ +){5}(.*?)(?: -> .*| link to .*)?$/gm)].map(([, name = ""]) => name);
  const names = members.map((name) => name.replace(/^\.?\//, ""));
  const inside = members.find((name) => /^(\.\/)?rootfs\//.test(name));
  if (!isRoot || inside === undefined || !names.includes("metadata.yaml")) return { selection: [], names, members };
  return {
    selection: inside.startsWith("./") ? ["--strip-components=2", "./rootfs"] : ["--strip-components=1", "rootfs"],
    names: names.flatMap((name) => (name.startsWith("rootfs/") ? name.slice("rootfs/".length) : [])),
    members: members.filter((_, i) => names[i]?.startsWith("rootfs/")),
  };
}

/**
 * Creates a user namespace, held by a process that exits when its input closes, so it cannot outlive the agent. Root
 * writes the id maps directly, so /etc/subuid needs no entry.
 */
async function userNamespace(host: Host, idMap: IdMap): Promise<Disposable & { path: string }> {
  const holder = host.spawn("unshare", ["--user", "--", "cat", "/proc/self/stat", "-"], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  const end = () => void holder.stdin?.destroy();
  try {
    const [stat] = await Promise.race([once(holder.stdout ?? holder, "data"), once(holder, "close")]);
    if (!Buffer.isBuffer(stat))
      throw new QuorateError("NotSupported", "this host makes no user namespace; see sysctl user.max_user_namespaces");
    const folder = `/proc/${Number.parseInt(stat.toString(), 10)}`;
    for (const [type, file] of [
      ["User", "uid_map"],
      ["Group", "gid_map"],
    ] as const) {
      const lines = rangesOf(idMap, type).map(
        ({ containerId, hostId, count }) => `${containerId} ${hostId} ${count}\n`,
      );
      // The kernel requires an id map to be written in a single write.
      const write = [`of=${folder}/${file}`, "bs=4096", "iflag=fullblock", "status=none"];
      await host.run("dd", write, { timeoutMs: 30_000, input: lines.join("") });
    }
    return { path: `${folder}/ns/user`, [Symbol.dispose]: end };
  } catch (error) {
    end();
    throw error;
  }
}
