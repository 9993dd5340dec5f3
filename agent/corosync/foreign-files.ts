import { type ConfDescription, describeConf, type Entry, readConf, writeConf } from "../../corosync/conf/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import { parseCmap } from "./cmap.ts";

/**
 * Keeps a file that Quorate did not write, before it is replaced: as `corosync.conf.before-quorate`, or with a number
 * after it if another one is there. Nothing is ever written to these names again, and nothing removes them.
 */
export async function keepForeignFile(host: Host, path: string): Promise<void> {
  const content = await host.readFile(path);
  if (content === undefined) return;
  for (let number = 1; ; number += 1) {
    const kept = `${path}.before-quorate${number === 1 ? "" : `-${number}`}`;
    const present = await host.readFile(kept);
    if (present?.equals(content)) return;
    // For root alone: it may hold a key.
    if (present === undefined) return host.writeFileAtomic(kept, content, { mode: 0o400 });
  }
}

const USERS_PATH = "/etc/corosync/uidgid.d/before-quorate";

/**
 * Programs that run under other users than root, such as Pacemaker, talk to corosync because its configuration names
 * these users. Ours names none. So those of a cluster that is taken over move to a file of their own, which corosync
 * reads too.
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
 * A file that was edited and not loaded says nothing of the corosync that runs. What follows from it could part this
 * host from the others.
 * @throws QuorateError OtherCluster
 */
export async function requireLoadedConf(host: Host, conf: string, timeoutMs: number): Promise<void> {
  const { stdout } = await host.run("corosync-cmapctl", [], { timeoutMs });
  // Corosync keeps its settings under the names that the reader gives them.
  const [running, file] = [describeConf({ settings: parseCmap(stdout) }), describeConf(readConf(conf))];
  const part = ({ transport, crypto, nodes }: ConfDescription) => JSON.stringify([transport, crypto, nodes]);
  if (part(running) === part(file)) return;
  throw new QuorateError(
    "OtherCluster",
    "corosync runs here with another transport, encryption or nodelist than its file has; nothing is changed: load the file on all hosts with corosync-cfgtool -R, or put back what runs",
  );
}
