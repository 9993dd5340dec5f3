/** Builds the files of a cloud-init NoCloud seed. They are written as JSON, so that no value can inject YAML. */

import { type Guest, type GuestNetwork, instanceIdOf } from "../../../crds/index.ts";
import { decodeUnicode } from "../../../lib/text.ts";
import { macAddressOf, StartRefused, vmidOf } from "../drivers/index.ts";

/** The size limit of all cloud-init files together, which must fit on a floppy image of 1.44 MB. */
const MAX_BYTES = 1024 * 1024;

/** The cloud-init data read from the Secrets and ConfigMaps that the Guest refers to. */
export interface SeedInputs {
  readonly password?: Buffer;
  readonly userData?: Buffer;
  readonly networkData?: Buffer;
}

/** Builds a guest's cloud-init NoCloud files, by file name. @throws StartRefused CloudInitInvalid */
export function seedFiles(guest: Guest, namespace: string, inputs: SeedInputs): Map<string, Buffer> {
  const { name } = guest.metadata;
  const vmid = vmidOf(guest);
  const fields = Buffer.from(`#cloud-config\n${json(cloudConfig(guest, inputs.password))}`);
  const instanceId = instanceIdOf({ ...guest, metadata: { ...guest.metadata, namespace } });
  const files = new Map<string, Buffer>([
    ["meta-data", Buffer.from(json({ "instance-id": instanceId, "local-hostname": name }))],
    ["user-data", inputs.userData === undefined ? fields : cleaned(inputs.userData)],
  ]);
  // cloud-init merges vendor data with user data of any format, and the user data takes precedence.
  if (inputs.userData !== undefined) files.set("vendor-data", fields);
  const { networks = [], cloudInit } = guest.spec.machine ?? {};
  const config = networks.map((network, index) => ({
    type: "physical",
    name: `eth${index}`,
    mac_address: network.macAddress?.toLowerCase() ?? macAddressOf({ namespace, name }, vmid, network.name),
    subnets: [subnetOf(network, cloudInit?.nameservers ?? [])],
  }));
  if (inputs.networkData !== undefined) files.set("network-config", cleaned(inputs.networkData));
  // Use network-config version 1, in which every cloud-init backend can match an interface by MAC address.
  else if (config.length > 0) files.set("network-config", Buffer.from(json({ version: 1, config })));
  const bytes = [...files.values()].reduce((sum, file) => sum + file.length, 0);
  if (bytes > MAX_BYTES)
    throw invalid(
      guest,
      `its data have ${bytes} bytes together and may have 1 MiB; shorten the user data, or gzip them`,
    );
  return files;
}

function cloudConfig(guest: Guest, password: Buffer | undefined): object {
  const { user, sshKeys = [] } = guest.spec.machine?.cloudInit ?? {};
  // An entry of `sshKeys` may be a whole authorized_keys file, with several lines and comments.
  const keys = sshKeys
    .flatMap((text) => text.split(/[\r\n]+/).map((line) => line.trim()))
    .filter((key) => /^[^#]/.test(key));
  return {
    // Without this setting, sudo cannot resolve the new host name. Other entries of /etc/hosts are kept.
    manage_etc_hosts: "localhost",
    ...(user === undefined ? {} : { user: { name: user } }),
    ...(user === "root" ? { disable_root: false } : {}),
    ...(keys.length === 0 ? {} : { ssh_authorized_keys: keys }),
    ...(password === undefined ? {} : { password: passwordOf(guest, password), chpasswd: { expire: false } }),
  };
}

function passwordOf(guest: Guest, value: Buffer): string {
  const password = cleaned(value).toString().trim();
  if (!/^\P{Cc}+$/u.test(password))
    throw invalid(guest, "the password is empty or has several lines; put one line into its Secret");
  // cloud-init does not recognize yescrypt, scrypt or bcrypt ($2b$) hashes, and would set them as plain-text passwords.
  if (/^\$(y|gy|7|2b)\$.+\$./.test(password))
    throw invalid(
      guest,
      'cloud-init does not know the kind of the password\'s hash; make one with "openssl passwd -6"',
    );
  return password;
}

function subnetOf({ address, gateway }: GuestNetwork, nameservers: readonly string[]): object {
  if (address === undefined) return { type: "dhcp" };
  return {
    type: address.includes(":") ? "static6" : "static",
    address,
    ...(gateway === undefined ? {} : { gateway }),
    ...(nameservers.length === 0 ? {} : { dns_nameservers: nameservers }),
  };
}

/** Normalizes Windows text: cloud-init ignores a file with a BOM, and CRLF breaks scripts. Keeps binary data. */
function cleaned(data: Buffer): Buffer {
  const text = decodeUnicode(data);
  return text === undefined ? data : Buffer.from(text.replaceAll("\r\n", "\n"));
}

function json(value: object): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}

function invalid({ metadata }: Guest, problem: string): StartRefused {
  return new StartRefused("CloudInitInvalid", `cloud-init of Guest "${metadata.name}": ${problem}`);
}
