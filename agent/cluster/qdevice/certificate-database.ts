/** Maintains corosync-qdevice's NSS certificate database, which only the NSS tools can write. */
import { createHash } from "node:crypto";
import { IDENTITY_PASSWORD } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";

const FOLDER = "/etc/corosync/qdevice/net/nssdb";
/** A file with the digest of the certificates from which corosync-qdevice's NSS database was built. */
const DIGEST_PATH = `${FOLDER}/quorate`;
const KEPT = `${FOLDER}.before-quorate`;
const COMMAND_TIMEOUT_MS = 20_000;

export interface Credentials {
  /** The cluster's client certificate for the qnetd server, with its private key, as PKCS #12. */
  readonly identity: Uint8Array;
  /** The CA certificate that must have signed the qnetd server's certificate, as PEM. */
  readonly authority: string;
}

/**
 * Rebuilds the NSS database unless it already has these certificates.
 * @returns whether it was rebuilt, in which case corosync-qdevice must be restarted
 * @throws CommandError
 */
export async function ensureDatabase(host: Host, { identity, authority }: Credentials): Promise<boolean> {
  const wanted = createHash("sha256").update(identity).update(authority).digest("hex");
  const madeOf = (await host.readFile(DIGEST_PATH))?.toString();
  if (madeOf === wanted) return false;
  // Back up an NSS database that Quorate did not build, so that the import of a corosync cluster can be undone.
  const isForeign = madeOf === undefined && (await host.folders.isThere(FOLDER)) && !(await host.folders.isThere(KEPT));
  if (isForeign) await host.folders.rename(FOLDER, KEPT);
  await host.folders.remove(FOLDER);
  await host.folders.make(FOLDER, 0o700);
  const write = async (name: string, data: string | Uint8Array) => {
    await host.writeFileAtomic(`${FOLDER}/${name}`, data, { mode: 0o600 });
    return `${FOLDER}/${name}`;
  };
  // The NSS database gets an empty password, because corosync-qdevice supplies none.
  const noPassword = await write("pwdfile.txt", "\n");
  const password = await write("identity.password", IDENTITY_PASSWORD);
  const pem = await write("authority.crt", authority);
  const file = await write("identity.p12", identity);
  const database = ["-d", `sql:${FOLDER}`];
  const run = (command: string, ...args: string[]) =>
    host.run(command, [...args, ...database], { timeoutMs: COMMAND_TIMEOUT_MS });
  await run("certutil", "-N", "-f", noPassword);
  await run("certutil", "-A", "-n", "QNet CA", "-t", "CT,c,c", "-a", "-i", pem, "-f", noPassword);
  await run("pk12util", "-i", file, "-k", noPassword, "-w", password);
  await host.removeFile(file);
  await host.removeFile(password);
  await write("quorate", wanted);
  return true;
}
