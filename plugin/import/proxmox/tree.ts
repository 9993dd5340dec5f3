/** Reads a copy of /etc/pve. It opens only known configuration files, and never the keys and passwords in priv/. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { QuorateError } from "../../../lib/errors.ts";
import { readTextFile, unreadable } from "../files.ts";

/** The maximum total size of the configuration, which is also the limit of Proxmox VE's cluster file system. */
const MAX_TREE_BYTES = 128 << 20;

const READ =
  /^((corosync\.conf|vzdump\.cron|(datacenter|storage|replication|jobs|user)\.cfg)|ha\/(groups|resources|rules)\.cfg|nodes\/[^/]+\/(qemu-server|lxc)\/[1-9][0-9]{0,8}\.conf)$/;
/** The folders to descend into. The top-level symlinks into `nodes` (`local`, `qemu-server`, `lxc`) are skipped. */
const ENTERED = /^(ha|firewall|sdn|mapping|virtual-guest|nodes(\/[^/]+(\/(qemu-server|lxc|openvz))?)?)$/;

export interface Tree {
  /** The contents of the configuration files that the import understands, by their path within /etc/pve. */
  readonly files: ReadonlyMap<string, string>;
  /** The paths of the files and folders in /etc/pve that were found, but not read. */
  readonly others: readonly string[];
  /** The Proxmox VE node names, from the folders in /etc/pve/nodes. */
  readonly nodes: readonly string[];
}

/** Reads the configuration files in a copy of /etc/pve. @throws QuorateError InvalidFile */
export async function readTree(root: string): Promise<Tree> {
  const files = new Map<string, string>();
  const others: string[] = [];
  const nodes: string[] = [];
  let length = 0;
  const enter = async (folder: string): Promise<void> => {
    const entries = await readdir(join(root, folder), { withFileTypes: true }).catch(unreadable(join(root, folder)));
    for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = join(folder, entry.name);
      if (READ.test(path)) {
        const text = await readTextFile(join(root, path));
        files.set(path, text);
        length += text.length;
        if (length > MAX_TREE_BYTES)
          throw new QuorateError(
            "InvalidFile",
            `${root} has more than 128 MiB of configuration; is it a copy of /etc/pve?`,
          );
      } else if (ENTERED.test(path) && !entry.isFile()) {
        if (folder === "nodes") nodes.push(entry.name);
        await enter(path);
      } else others.push(path);
    }
  };
  await enter("");
  if (nodes.length === 0 && !files.has("corosync.conf"))
    throw new QuorateError(
      "InvalidFile",
      `${root} has neither corosync.conf nor a node's folder in nodes/; give a copy of all of /etc/pve`,
    );
  return { files, others, nodes };
}
