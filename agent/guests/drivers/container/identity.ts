/** Gives a container that was made from an image its own machine id and SSH host keys, once. */
import { randomUUID } from "node:crypto";
import { classify } from "../../../../lib/errors.ts";
import type { Host, UntrustedTree } from "../../../host/index.ts";
import { NEW_ROOT_MARK } from "../../../storage/drivers/index.ts";
import { type Container, folderOf, hostnameOf } from "./shape.ts";

const MACHINE_IDS = ["/etc/machine-id", "/var/lib/dbus/machine-id"];
const KEY_TYPES = ["ed25519", "ecdsa", "rsa"];

/** Replaces the machine id and SSH host keys from the image. Returns error messages; the next start then retries. */
export async function renewIdentity(host: Host, root: UntrustedTree, guest: Container): Promise<string[]> {
  if (!(await root.has(NEW_ROOT_MARK))) return [];
  try {
    await renewHostKeys(host, root, guest);
    const id = randomUUID().replaceAll("-", "");
    // Skip a machine-id file that is empty or "uninitialized": systemd fills it at the first boot.
    for (const path of MACHINE_IDS)
      if (/^[0-9a-f]{32}\s*$/.test((await root.read(path).catch(() => "")) ?? ""))
        await root.write(path, `${id}\n`, 0o444);
    await root.remove(NEW_ROOT_MARK);
    return [];
  } catch (error) {
    const why = classify(error).message;
    return [`it has the SSH host keys and machine id of its image (${why}); its host needs ssh-keygen`];
  }
}

/** Replaces the SSH host keys. Deleting them is not enough: some distributions do not regenerate them. */
async function renewHostKeys(host: Host, root: UntrustedTree, guest: Container): Promise<void> {
  const names = await root.list("/etc/ssh");
  const shared = names.filter((name) => /^ssh_host_\w+_key(\.pub|-cert\.pub)?$/.test(name));
  if (shared.length === 0 && !names.includes("sshd_config")) return;
  const folder = `${folderOf(guest)}/host-keys`;
  await host.folders.remove(folder);
  await host.folders.make(folder, 0o700);
  try {
    for (const type of KEY_TYPES) {
      const args = [
        "-q",
        "-t",
        type,
        "-N",
        "",
        "-C",
        `root@${hostnameOf(guest)}`,
        "-f",
        `${folder}/ssh_host_${type}_key`,
      ];
      await host.run("ssh-keygen", args, { timeoutMs: 120_000 });
    }
    for (const name of shared) await root.remove(`/etc/ssh/${name}`);
    for (const name of await host.folders.list(folder))
      await root.write(
        `/etc/ssh/${name}`,
        String(await host.readFile(`${folder}/${name}`)),
        name.endsWith(".pub") ? 0o644 : 0o600,
      );
  } finally {
    await host.folders.remove(folder);
  }
}
