/** Opens a BackupStore's repository for one operation. Credentials reach restic by environment or in-memory files. */
import { randomUUID } from "node:crypto";
import type { BackupStore, BackupStoreSpec } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type Host, proxyVariables } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";
import type { ResticOptions } from "./restic.ts";
import { ResticRepository } from "./restic-repository.ts";
import { mountPointOf, mountShare, type Share, shareOf, unmountLeftShares, unmountShare } from "./shares.ts";

export interface Access extends Pick<ResticOptions, "host" | "program" | "signal" | "holder"> {
  readonly store: Pick<BackupStore, "metadata" | "spec">;
  /** The decoded data of the store's Secret. */
  readonly secret: Readonly<Record<string, Buffer>>;
}

/** Sets up a store's credentials and mounts for the duration of `work`. @throws QuorateError StoreSecretInvalid */
export async function withRepository<T>(access: Access, work: (restic: ResticRepository) => Promise<T>): Promise<T> {
  const { host, store, secret } = access;
  const run = randomUUID();
  const secrets: string[] = [];
  const keys: Keys = {
    has: (key) => key in secret,
    text: (key) => {
      // Tolerate the CRLFs and trailing newlines that editors and `echo` add.
      const text = new TextDecoder().decode(secret[key]).replaceAll("\r\n", "\n").trim();
      if (text !== "" && !text.includes("\0")) return secrets[secrets.push(text) - 1] ?? text;
      const problem = `Secret "${store.spec.secretName}" has no text under the key "${key}"; add it`;
      throw new QuorateError("StoreSecretInvalid", `BackupStore "${store.metadata.name}": ${problem}`);
    },
    file: async (name, text) => {
      await host.writeFileAtomic(`${PATHS.backupAccess}/${run}/${name}`, `${text}\n`, {
        mode: 0o600,
        untilReset: true,
      });
      return `${PATHS.backupAccess}/${run}/${name}`;
    },
  };
  const password = keys.text("RESTIC_PASSWORD");
  let share: Share | undefined;
  try {
    share = store.spec.folder && (await shareOf(store.spec.folder, () => cifsCredentials(keys)));
    if (share !== undefined) await mountShare(host, store.metadata.name, share, run, access.signal);
    const { env, args = [] } = await locate(store.spec, keys, share === undefined ? "" : mountPointOf(run));
    const proxies = (store.spec.s3 ?? store.spec.rest) === undefined ? {} : await proxiesOf(host);
    secrets.push(...Object.values(proxies).flatMap((url) => /[^/]+(?=@)/.exec(url) ?? []));
    const authority = keys.has("ca.crt") ? [`--cacert=${await keys.file("ca.crt", keys.text("ca.crt"))}`] : [];
    return await work(
      new ResticRepository({
        ...access,
        store: store.metadata.name,
        isAppendOnly: store.spec.appendOnly === true,
        env: { ...proxies, ...env, RESTIC_PASSWORD: password },
        args: [...args, ...authority, `--cache-dir=${PATHS.resticCache}`],
        secrets,
      }),
    );
  } finally {
    await host.folders.remove(`${PATHS.backupAccess}/${run}`);
    if (share !== undefined) await unmountShare(host, run);
  }
}

/** Removes the credentials and mounts that an agent left when it was killed. */
export async function removeLeftAccess(host: Host): Promise<void> {
  await host.folders.remove(PATHS.backupAccess);
  await unmountLeftShares(host);
}

/** The host's proxy variables for restic. Go ignores `all_proxy`, so it becomes `http_proxy` and `https_proxy`. */
async function proxiesOf(host: Host): Promise<Record<string, string>> {
  const { all_proxy: all, ...others } = await proxyVariables(host);
  return all === undefined ? others : { http_proxy: all, https_proxy: all, ...others };
}

interface Keys {
  has(key: string): boolean;
  text(key: string): string;
  file(name: string, text: string): Promise<string>;
}

function cifsCredentials(keys: Keys): Promise<string> {
  const names = ["username", "password", ...(keys.has("domain") ? ["domain"] : [])];
  return keys.file("cifs", names.map((name) => `${name}=${keys.text(name)}`).join("\n"));
}

/** The environment and arguments that point restic at the store. @param root its NFS or CIFS mount point, or "" */
async function locate(
  { s3, sftp, rest, folder }: BackupStoreSpec,
  keys: Keys,
  root: string,
): Promise<{ env: Record<string, string>; args?: string[] }> {
  const variables = (...names: string[]) => Object.fromEntries(names.map((name) => [name, keys.text(name)]));
  if (s3 !== undefined) {
    // Require both S3 keys in the Secret. Without them, restic would fall back to the host's own cloud credentials.
    const env = { ...variables("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), RESTIC_REPOSITORY: `s3:${s3.url}` };
    return { env, args: s3.region === undefined ? [] : [`--option=s3.region=${s3.region}`] };
  }
  if (rest !== undefined) {
    const login = keys.has("RESTIC_REST_USERNAME") ? variables("RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD") : {};
    return { env: { ...login, RESTIC_REPOSITORY: `rest:${rest.url}` } };
  }
  // Disable Go's preemption signals on a CIFS share, where they interrupt restic's system calls.
  const signals = folder?.cifs === undefined ? {} : { GODEBUG: "asyncpreemptoff=1" };
  if (sftp === undefined) return { env: { ...signals, RESTIC_REPOSITORY: `local:${root}${folder?.path}` } };
  const settings = [
    `IdentityFile=${await keys.file("key", keys.text("ssh-privatekey"))}`,
    `UserKnownHostsFile=${await keys.file("known_hosts", keys.text("known_hosts"))}`,
    ...["IdentitiesOnly=yes", "StrictHostKeyChecking=yes", "BatchMode=yes"],
    ...["ConnectTimeout=30", "ServerAliveInterval=30"],
  ];
  const server = sftp.host.includes(":") ? `[${sftp.host}]` : sftp.host;
  return {
    env: { RESTIC_REPOSITORY: `sftp://${sftp.user}@${server}:${sftp.port ?? 22}/${sftp.path}` },
    args: [`--option=sftp.args=-F /dev/null ${settings.map((each) => `-o ${each}`).join(" ")}`],
  };
}
