/**
 * The ACLs of a tar archive. As extended attributes they have numeric ids. As text they may have names, even with
 * `--numeric-owner`, and tar would look those up among the host's accounts.
 */
import { randomUUID } from "node:crypto";
import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";

/** The flags with which tar lists each member's ACLs (`  a: `) and extended attributes (`  x: `) below it. */
export const LIST_ACLS = ["--verbose", "--verbose", "--acls", "--xattrs", "--xattrs-include=system.posix_acl_*"];

/**
 * Runs a command with the folder $0 as /etc, and without nscd, which would answer with the host's accounts. The script
 * is constant, and gets its input only as arguments.
 */
const WITH_ETC = 'mount --bind -- "$0" /etc && { [ ! -d /run/nscd ] || mount -t tmpfs none /run/nscd; } && exec "$@"';
const NAME = /^[^\s:,+#-][^:,\n]*$/;

export interface Accounts extends AsyncDisposable {
  /** The command and arguments that run a further command with these accounts alone. */
  readonly prefix: readonly string[];
}

/** Whether the archive has an ACL only as text. If not, `--acls` is harmful: it makes tar ignore the numeric form. */
export function needsTextAcls(listing: string): boolean {
  const members = listing.split(/\n(?! )/);
  return members.some((each) => /^ +a: .*(mask|default):/m.test(each) && !/^ +x: .*posix_acl/m.test(each));
}

/**
 * Makes the archive's own accounts available to tar: those in its /etc, and those whose ids star or bsdtar has written
 * into the ACLs. @param read returns a file of the archive, or "" if it has none
 */
export async function accountsOf(
  host: Host,
  listing: string,
  read: (path: string) => Promise<string>,
): Promise<Accounts> {
  const entries = [...listing.matchAll(/^ +a: (.*)$/gm)].flatMap(([, acl = ""]) => acl.split(","));
  const fields = [...new Set(entries)].map((entry) => entry.replace(/^default:/, "").split(":"));
  const table = async (kind: string, file: string, rest: string) => {
    const named = fields.filter(([type, name = ""]) => type === kind && !/^\d*$/.test(name));
    const stored = named.length === 0 ? [] : (await read(`etc/${file}`)).split("\n").map((line) => line.split(":"));
    return [...named.map(([, name, , id]) => [name, id]), ...stored.map(([name, , id]) => [name, id])]
      .filter(([name = "", id = ""]) => NAME.test(name) && /^\d+$/.test(id))
      .map(([name, id]) => `${name}:x:${id}:${rest}\n`)
      .join("");
  };
  const files = {
    passwd: await table("user", "passwd", "0::/:"),
    group: await table("group", "group", ""),
    "nsswitch.conf": "passwd: files\ngroup: files\n",
  };
  const folder = `${PATHS.archiveAccounts}/${randomUUID()}`;
  for (const [name, content] of Object.entries(files))
    await host.writeFileAtomic(`${folder}/${name}`, content, { mode: 0o644, untilReset: true });
  // Tar runs as the container's root, whatever the agent's umask is.
  await host.run("chmod", ["0755", "--", folder], { timeoutMs: 30_000 });
  return {
    prefix: ["unshare", "--mount", "--propagation=slave", "sh", "-c", WITH_ETC, folder],
    [Symbol.asyncDispose]: () => host.folders.remove(folder),
  };
}
