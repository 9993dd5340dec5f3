/** Converts a copy of /etc/pve to manifests, with notices for unsupported settings. Only `readTree` does I/O. */
import { type Imported, Notices, quoted } from "../manifests.ts";
import { backupsOf } from "./backups.ts";
import type { Context, ProxmoxOptions } from "./context.ts";
import { datacenterOf } from "./datacenter.ts";
import { guestsOf } from "./guests.ts";
import { haOf } from "./ha.ts";
import { membersOf } from "./members.ts";
import { replicationOf } from "./replication.ts";
import { storageSpecs, storagesOf } from "./storages.ts";
import type { Tree } from "./tree.ts";

export { readTree } from "./tree.ts";

/** Files that are skipped without a notice: keys, certificates, top-level symlinks and service state. */
const WITHOUT_SETTINGS =
  /(^|\/)(\.[^/]*|priv|authkey\.pub(\.old)?|[^/]*\.(pem|key)|lrm_status|manager_status|crm_commands|ssh_known_hosts)$|^(local|qemu-server|lxc|openvz)$/;

const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/\.fw$/, "Quorate has no firewall for guests or hosts; move the rules into the guests, or to nftables on the hosts"],
  [/^sdn\//, "make a bridge for each VNet on the hosts"],
  [/^ceph\.conf$/, "Quorate does not use Ceph; disks on it are imported from files"],
  [/^ha\/fence\.cfg$/, "give each ClusterNode its fence devices (docs/concepts/fencing.md)"],
  [/^(status|notifications)\.cfg$/, "use the metrics and alerts of the chart (docs/reference/metrics.md)"],
  [/^mapping\//, "only a domain of libvirt can have devices of the host (docs/how-to/libvirt.md)"],
  [/^nodes\/[^/]+\/(qemu-server|lxc|openvz)\//, "it is not named VMID.conf, or is of OpenVZ, so it is no guest"],
];

/** Converts /etc/pve to manifests. Only an unreadable corosync.conf throws; other problems become warnings. */
export function importProxmox(tree: Tree, options: ProxmoxOptions): Imported {
  const notices = new Notices();
  const members = membersOf(tree, notices);
  const context: Context = { ...options, files: tree.files, notices, nodes: members.names };
  const { spec, notes, transfer } = datacenterOf(context, members.preferredAddresses);
  const byId = storagesOf(context);
  const storages = storageSpecs(byId);
  const guests = guestsOf(context, byId);
  const { manifests: ha, underHa } = haOf(context, guests);
  const jobs = [
    ...replicationOf(context, { guests, underHa, storages, transfer }),
    ...backupsOf(context, guests, byId),
  ];
  const { containers } = guests;
  const cluster = {
    kind: "Cluster",
    name: members.name,
    notes,
    spec: { ...members.spec, storages, containers, ...spec },
  };
  const manifests = [cluster, ...members.manifests, ...guests.manifests(), ...ha, ...jobs];
  for (const node of tree.nodes.filter((folder) => !members.names.has(folder)))
    notices.add(
      { file: `nodes/${node}` },
      `${quoted(node)} is no node of the cluster, and gets no ClusterNode; its folder is left from a removed or renamed node`,
    );
  for (const file of tree.others.filter((path) => !WITHOUT_SETTINGS.test(path))) {
    const [, advice = "Quorate has nothing like it, so check that you can do without it"] =
      ADVICE.find(([pattern]) => pattern.test(file)) ?? [];
    notices.add({ file }, `not read; ${advice}`);
  }
  const zone =
    "Schedules are in UTC, because /etc/pve does not record the hosts' time zone; import again with --time-zone.";
  const next = `${guests.taken.length} guests are taken over. Each gets no node and starts nothing until you have shut it down in Proxmox VE and confirmed that: kubectl quorate adopt GUEST. See docs/how-to/change-from-proxmox.md`;
  return {
    manifests,
    notices: [...notices.lines(), ...(jobs.length > 0 && options.timeZone === undefined ? [zone] : []), next],
  };
}
