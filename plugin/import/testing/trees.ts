/** Trees of /etc/pve for tests. */
import { join } from "node:path";
import { fc } from "../../../lib/testing/properties.ts";
import { importProxmox, readTree } from "../proxmox/index.ts";

export const TESTDATA = join(import.meta.dirname, "../testdata");
export type Files = Readonly<Record<string, string>>;

/** A sample /etc/pve in the style of Proxmox VE 6 and 7. */
export const SAMPLE: Files = Object.fromEntries((await readTree(join(TESTDATA, "proxmox"))).files);

/** A sample /etc/pve in the style of Proxmox VE 8 and 9, with the same nodes as `SAMPLE`. */
export const VERSION_9: Files = {
  "corosync.conf": SAMPLE["corosync.conf"] ?? "",
  "datacenter.cfg": [
    "#Rack%3A 4",
    "crs: ha=static,ha-rebalance-on-start=1",
    "next-id: lower=1000,upper=2000",
    "migration: network=203.0.113.7/24,type=secure",
    "replication: insecure",
    "http_proxy: http://proxy:hunter2@192.0.2.1:3128/",
  ].join("\n"),
  "storage.cfg": [
    "zfspool: all\n\tpool tank\n\tsparse 1\n",
    "zfspool: fast\n\tpool tank/vm\n\tcontent images\n\tsparse 1\n",
    "zfspool: slow\n\tpool hdd\n\tcontent images\n\tsparse 1\n",
    "pbs: vault\n\tdatastore main\n\tserver 192.0.2.9\n\tcontent backup\n\tprune-backups keep-all=1\n",
  ].join("\n"),
  "user.cfg": "user:root@pam:1:0:::::\n\npool:Prod/web:front:300,301::\n",
  "nodes/alder/qemu-server/300.conf": [
    "agent: enabled=1",
    "bios: ovmf",
    "boot: order=scsi1;scsi0",
    "cpu: x86-64-v2-AES",
    "efidisk0: fast:vm-300-disk-2,efitype=4m,pre-enrolled-keys=1,size=1M",
    "hostpci0: mapping=gpu,pcie=1",
    "machine: pc-q35-9.2+pve1,viommu=virtio",
    "memory: current=8192",
    "meta: creation-qemu=9.2.0,ctime=1750000000",
    "name: on",
    "net0: model=virtio,macaddr=BC:24:11:00:00:01,bridge=vmbr0",
    "net1: virtio=BC:24:11:00:00:02,bridge=vmbr0,link_down=1",
    "ostype: win11",
    "scsi0: fast:vm-300-disk-0,size=1.5G",
    "scsi1: slow:vm-300-disk-0,size=4G",
    "scsi2: /dev/disk/by-id/ata-DISK,size=4T",
    "scsihw: virtio-scsi-single",
    "tags: web;C++;Team_A",
    "tpmstate0: fast:vm-300-disk-3,size=4M,version=v2.0",
    "brand-new: 1",
  ].join("\n"),
  "nodes/birch/qemu-server/301.conf": [
    "cipassword: $5$salt$hunter2",
    "ide0: fast:vm-301-cloudinit,media=cdrom",
    "ipconfig0: ip6=2001:db8::2/64,gw6=2001:db8::1",
    "name: 1e3",
    "net0: virtio=52:54:00:12:34:56,bridge=vmbr0",
    "virtio0: fast:vm-301-disk-0,size=8G",
    "[special:cloudinit]",
    "name: old",
  ].join("\n"),
  "nodes/alder/lxc/303.conf": [
    "cores: 4",
    "cpulimit: 2",
    "dev0: /dev/net/tun",
    "features: keyctl=1,nesting=1",
    "hostname: files.example.org",
    "mp0: /etc/ssl,mp=/ssl",
    "mp1: lvm:vm-303-disk-1,mp=/srv/data/,backup=1,size=20G",
    "net0: name=lan,bridge=vmbr0,ip=manual,ip6=2001:db8::3/64,gw6=2001:db8::1",
    "net1: name=eth0.5,bridge=vmbr1,ip=dhcp",
    "rootfs: fast:basevol-304-disk-0/subvol-303-disk-0,size=8G",
    "searchdomain: example.org",
    "unprivileged: 1",
    "lxc.idmap: u 0 100000 1000",
    "lxc.idmap: g 0 100000 65536",
    "lxc.idmap = u 1000 1000 1",
  ].join("\n"),
  "nodes/alder/lxc/304.conf": [
    "hostname: base",
    "net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:03:04,ip=192.0.2.4/24",
    "rootfs: fast:basevol-304-disk-0,size=8G",
    "template: 1",
    "unprivileged: 1",
  ].join("\n"),
  "nodes/gone/qemu-server/302.conf": "name: lost\nvirtio0: fast:vm-302-disk-0,size=8G\n",
  "ha/resources.cfg": "vm: 300\n\tfailback 0\n\tstate started\n\nvm: 301\n\tstate ignored\n\nvm: 302\n",
  "ha/rules.cfg": [
    "node-affinity: ha-rule-1\n\tnodes alder:2000,birch:5,gone\n\tresources vm:300\n\tstrict 1\n\torder 1\n",
    "node-affinity: not_Cedar\n\taffinity negative\n\tnodes Cedar\n\tresources vm:301\n\tdisable 1\n",
    "resource-affinity: apart\n\taffinity negative\n\tresources vm:300,vm:301,vm:302\n",
    "resource-affinity: together\n\taffinity positive\n\tresources vm:300,vm:302\n",
  ].join("\n"),
  "replication.cfg": "local: 301-0\n\ttarget birch\n\tsource alder\n\tschedule 22:30\n",
  "jobs.cfg": [
    "vzdump: nightly\n\tschedule 21:00\n\tpool Prod/web\n\tstorage vault\n\tenabled 0\n",
    "vzdump: rest\n\tschedule sun *-1..7 03:00\n\tall 1\n\texclude 300\n\tstorage vault\n\tprune-backups keep-monthly=3\n",
    "realm-sync: ldap\n\tschedule daily\n",
  ].join("\n"),
};

export function imported(files: Files, timeZone?: string) {
  const nodes = [...new Set(Object.keys(files).flatMap((path) => /^nodes\/([^/]+)/.exec(path)?.[1] ?? []))];
  const tree = { files: new Map(Object.entries(files)), others: [], nodes };
  return importProxmox(tree, { timeZone, wallMs: Date.UTC(2026, 0, 1) });
}

const ODD = ["", "0", "-1", "99999999999999999999", "1.5", "a b", "Ü", "_", "..", "constructor", "%", "=", "\u202e"];

/** Generates corrupted versions of a text, with some words replaced and some lines doubled or removed. */
export function damaged(text: string, keeps = /[\s,;=]+/): fc.Arbitrary<string> {
  const parts = text.split(new RegExp(`(${keeps.source})`));
  const word = fc.oneof(fc.constantFrom(...ODD), fc.constantFrom(...parts), fc.string({ unit: "grapheme" }));
  const edits = fc.array(fc.tuple(fc.nat(), word), { maxLength: 4 });
  return fc
    .tuple(edits, fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 2)), { maxLength: 2 }))
    .map(([words, times]) => {
      const changed = [...parts];
      for (const [at, word] of words) changed[2 * (at % Math.ceil(parts.length / 2))] = word;
      const lines = changed.join("").split("\n");
      const count = new Map(times.map(([at, count]) => [at % lines.length, count]));
      return lines.flatMap((line, index) => Array(count.get(index) ?? 1).fill(line)).join("\n");
    });
}

/** One of the two trees, with all files damaged but corosync.conf. */
export const damagedTrees: fc.Arbitrary<Files> = fc.oneof(
  ...[SAMPLE, VERSION_9].map((files) =>
    fc.record(
      Object.fromEntries(
        Object.entries(files).map(([path, text]) => [
          path,
          path === "corosync.conf" ? fc.constant(text) : damaged(text),
        ]),
      ),
    ),
  ),
);
