import {
  type ConfDescription,
  describeConf,
  type Entry,
  readConf,
  writeConf,
} from "../../../lib/corosync/conf/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { parseCmap } from "./cmap.ts";

/**
 * Backs up a file that Quorate did not write as `<path>.before-quorate`, with a numeric suffix if that name is taken.
 * These backups are never overwritten or removed.
 */
export async function keepForeignFile(host: Host, path: string): Promise<void> {
  const content = await host.readFile(path);
  if (content === undefined) return;
  for (let number = 1; ; number += 1) {
    const kept = `${path}.before-quorate${number === 1 ? "" : `-${number}`}`;
    const present = await host.readFile(kept);
    if (present?.equals(content)) return;
    // Only root may read the backup, because the file may contain corosync's secret key.
    if (present === undefined) return host.writeFileAtomic(kept, content, { mode: 0o400 });
  }
}

const USERS_PATH = "/etc/corosync/uidgid.d/before-quorate";

/**
 * Copies the `uidgid` entries of an imported corosync.conf to `USERS_PATH`, which corosync also reads. Non-root
 * programs such as Pacemaker need them to connect to corosync, and Quorate's corosync.conf has none.
 */
export async function keepForeignUsers(host: Host, conf: string): Promise<void> {
  const users = [...readConf(conf).settings.keys()].flatMap((name): Entry[] => {
    const [, key, value] = /^uidgid\.config\.(uid|gid)\.(.+)$/.exec(name) ?? [];
    return key === undefined || value === undefined ? [] : [{ key, value }];
  });
  if (users.length === 0) return;
  await host.writeFileAtomic(USERS_PATH, writeConf([{ name: "uidgid", entries: users }]), { mode: 0o644 });
}

/**
 * Before an existing cluster is imported, checks that the running corosync matches its corosync.conf. Quorate derives
 * its own configuration from that file, so edits that were never loaded could disconnect this host from the others.
 * @throws QuorateError OtherCluster
 */
export async function requireLoadedConf(host: Host, conf: string, timeoutMs: number): Promise<void> {
  const { stdout } = await host.run("corosync-cmapctl", [], { timeoutMs });
  // `describeConf` also works on corosync-cmapctl's output, whose keys are those of a parsed corosync.conf.
  const [running, file] = [describeConf({ settings: parseCmap(stdout) }), describeConf(readConf(conf))];
  const part = ({ transport, crypto, nodes }: ConfDescription) => JSON.stringify([transport, crypto, nodes]);
  if (part(running) === part(file)) return;
  throw new QuorateError(
    "OtherCluster",
    "corosync runs here with another transport, encryption or nodelist than its file has; nothing is changed: load the file on all hosts with corosync-cfgtool -R, or put back what runs",
  );
}
