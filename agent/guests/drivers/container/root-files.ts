/** Writes host name, DNS, SSH keys and network settings into a container's root file system before each start. */
import type { GuestContainerNetwork } from "../../../../crds/index.ts";
import type { UntrustedTree } from "../../../host/index.ts";
import { asksDhcp, interfacesFile } from "./interfaces-file.ts";
import { splitAtBlock, textOf, withBlock } from "./marked-block.ts";
import { type Container, hostnameOf } from "./shape.ts";

const NETWORKD = "/etc/systemd/network";
const NETWORKD_ENABLED = "/etc/systemd/system/multi-user.target.wants/systemd-networkd.service";
const INTERFACES = "/etc/network/interfaces";

interface RootFile {
  readonly path: string;
  readonly mode?: number;
  /** A string replaces the file, even a symlink. A function edits the file. Null removes it. */
  readonly content: string | null | ((present: string) => string);
}

/**
 * Writes a container's configuration files. Skips unchanged ones, so that it can start on a full volume.
 * @returns a message per failed write. The start continues, since an unwritable file must not prevent a failover
 */
export async function writeRootFiles(root: UntrustedTree, guest: Container): Promise<string[]> {
  const problems: string[] = [];
  for (const { path, mode = 0o644, content } of [...identityFiles(guest), ...(await networkFiles(root, guest))])
    try {
      if (content === null) {
        await root.remove(path);
        continue;
      }
      const isWhole = typeof content === "string";
      const present = isWhole ? await root.read(path).catch(() => undefined) : ((await root.read(path)) ?? "");
      const wanted = isWhole ? content : content(present ?? "");
      if (wanted !== present) await root.write(path, wanted, mode);
    } catch (error) {
      // Ignore an unwritable authorized_keys if the spec has no SSH keys to put there.
      if (path.endsWith("authorized_keys") && !guest.spec.sshKeys?.length) continue;
      problems.push(`${path} was not written (${(error as NodeJS.ErrnoException).code ?? (error as Error).message})`);
    }
  return problems;
}

function identityFiles(guest: Container): RootFile[] {
  const { nameservers = [], searchDomains = [], sshKeys = [] } = guest.spec;
  const full = hostnameOf(guest);
  const short = full.split(".")[0] ?? full;
  const keys = sshKeys.map((key) => Buffer.from(key.trim()).toString("latin1"));
  const resolver = [
    ...(searchDomains.length > 0 ? [`search ${searchDomains.join(" ")}`] : []),
    ...nameservers.map((address) => `nameserver ${address}`),
  ];
  const names = `127.0.1.1 ${[...new Set([full, short])].join(" ")}`;
  return [
    { path: "/etc/hostname", content: `${short}\n` },
    { path: "/etc/hosts", content: (present) => withBlock(present || "127.0.0.1 localhost\n::1 localhost\n", [names]) },
    { path: "/root/.ssh/authorized_keys", mode: 0o600, content: (present) => withBlock(present, keys) },
    ...(nameservers.length > 0 ? [{ path: "/etc/resolv.conf", content: textOf(resolver) }] : []),
  ];
}

/**
 * Configuration for systemd-networkd or ifupdown. NetworkManager needs none: it keeps existing addresses, and otherwise
 * uses DHCP.
 */
async function networkFiles(root: UntrustedTree, guest: Container): Promise<RootFile[]> {
  const { networks = [] } = guest.spec;
  const managed = networks.filter((each) => each.dhcp !== false || each.address || each.ipv6Address);
  const [ofNetworkd, ofIfupdown] = (await root.has(NETWORKD_ENABLED)) ? [managed, []] : [[], managed];
  const files: RootFile[] = ofNetworkd.map((network) => ({
    // The prefix "00-" gives this file priority: systemd-networkd applies only the first file that matches.
    path: `${NETWORKD}/00-quorate-${network.name}.network`,
    content: networkdFile(guest, network),
  }));
  const stale = (await root.list(NETWORKD))
    .filter((name) => /^00-quorate-.*\.network$/.test(name))
    .map((name) => ({ path: `${NETWORKD}/${name}`, content: null }))
    .filter(({ path }) => !files.some((file) => file.path === path));
  const editsInterfaces =
    ofIfupdown.length > 0
      ? await root.has("/etc/network")
      : splitAtBlock((await root.read(INTERFACES).catch(() => "")) ?? "") !== undefined;
  if (editsInterfaces) files.push({ path: INTERFACES, content: (present) => interfacesFile(present, ofIfupdown) });
  return [...files, ...stale];
}

function networkdFile({ spec }: Container, network: GuestContainerNetwork): string {
  const all = (key: string, values: readonly (string | undefined)[] = []) =>
    values.flatMap((value) => (value === undefined ? [] : `${key}=${value}`));
  return textOf([
    "# Rewritten by Quorate at each start.",
    ...["[Match]", `Name=${network.name}`, "[Network]", `DHCP=${asksDhcp(network) ? "ipv4" : "no"}`],
    ...all("Address", [network.address, network.ipv6Address]),
    ...all("DNS", spec.nameservers),
    ...all("Domains", spec.searchDomains),
    ...all("Gateway", [network.gateway, network.ipv6Gateway]).flatMap((line) => ["[Route]", line, "GatewayOnLink=yes"]),
    // Identify the DHCP client by its MAC address. The default uses /etc/machine-id, which cloned containers share.
    ...["[DHCPv4]", "ClientIdentifier=mac"],
  ]);
}
