/** A small root file system with each kind of metadata that a container volume must preserve. */
import type { Host } from "../../../host/index.ts";
import type { FileSystem } from "../index.ts";
import { underTest } from "./under-test.ts";

/** ZFS in user space has no ACLs, no extended attributes, and no unprivileged containers. */
export const IN_KERNEL = underTest.name !== "zfs-fuse";
export const UNPRIVILEGED: FileSystem = { idMap: [{ containerId: 0, hostId: 100_000, count: 65_536 }] };
/** An id mapping that the storage under test supports, the host uid of its root, and a different mapping. */
export const [FILE_SYSTEM, ROOT, OTHER_MAP] = IN_KERNEL ? [UNPRIVILEGED, 100_000, {}] : [{}, 0, UNPRIVILEGED];

const TREE = `mkdir -p bin etc dev srv/shared; cp /usr/bin/true bin/su; cp /usr/bin/true bin/ping; ln bin/su bin/sudo
echo first >etc/a..b; head -c 1M /dev/urandom >srv/data; truncate -s 4M srv/sparse; mkfifo srv/pipe; mknod dev/null c 1 3
ln -s /etc/passwd etc/link; chown -R 33:34 srv; chmod 4755 bin/su; setcap cap_net_raw=ep bin/ping
setfacl -m u:4242:rw srv/data; setfacl -d -m g:4243:rx srv/shared; setfattr -n user.note -v kept etc/a..b`;

async function sh(host: Host, line: string): Promise<string> {
  return (await host.run("sh", ["-ec", line], { timeoutMs: 300_000 })).stdout.trim();
}

/** @returns the path of the archive. Only root can read it */
export async function makeArchive(host: Host): Promise<string> {
  const tar = "tar --numeric-owner --acls --xattrs -cf ../root.tar .";
  // The test machines' kernel does not support user extended attributes on tmpfs.
  const onDisk = underTest.isKernelZfs ? "mount --bind $(mktemp -d -p /srv) /run/images" : "true";
  await sh(host, `mkdir -m 0700 /run/images; ${onDisk}; mkdir /run/images/tree; cd /run/images/tree; ${TREE}; ${tar}`);
  return "/run/images/root.tar";
}

/** Lists a tree's metadata and checksums, for comparing two copies of a file system. */
export function listing(host: Host, folder: string): Promise<string> {
  const files = "find . ! -type d -printf '%p %y %m %U:%G %n %Ts %l\\n' -o -printf '%p %m %U:%G\\n' | sort";
  const sums = "find . -type f -print0 | sort -z | xargs -0r md5sum";
  const attributes = IN_KERNEL ? "find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex" : "true";
  return sh(host, `cd ${folder}; ${files}; ${sums}; ${attributes}`);
}
