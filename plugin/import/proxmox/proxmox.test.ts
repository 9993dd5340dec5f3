import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, rm, symlink, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { loadAll } from "js-yaml";
import { validate } from "../../../crds/testing/validate.ts";
import { LONG } from "../../../lib/testing/long.ts";
import { fc } from "../../../lib/testing/properties.ts";
import { Notices, objectOf, yamlOf } from "../manifests.ts";
import { uniqueNames } from "../names.ts";
import { damagedTrees, imported, SAMPLE, TESTDATA, VERSION_9 } from "../testing/trees.ts";
import { parseKeyFile, parseSections } from "./formats.ts";
import { importProxmox, readTree } from "./index.ts";

function resultOf(files, timeZone?: string) {
  const { manifests, notices } = imported(files, timeZone);
  const objects = loadAll(yamlOf(manifests));
  const all = (kind) => objects.filter((object) => object.kind === kind);
  const specs = (kind) => Object.fromEntries(all(kind).map(({ metadata, spec }) => [metadata.name, spec]));
  const told = (...patterns) => {
    for (const pattern of patterns)
      assert.ok(
        notices.some((line) => pattern.test(line)),
        `${pattern} in\n${notices.join("\n")}`,
      );
  };
  return { all, specs, told, text: JSON.stringify([objects, notices]) };
}

describe("a tree of versions 6 and 7", () => {
  const { all, specs, told } = resultOf(SAMPLE, "Europe/Berlin");

  it("gives the cluster with its nodes and storages", () => {
    const zvols = { type: "ZFS", volumeFormat: "Block" };
    assert.deepEqual(specs("Cluster").grove, {
      clusterName: "Grove",
      links: [
        { number: 0, priority: 5 },
        { number: 1, priority: 20 },
      ],
      crypto: { cipher: "AES256", hash: "SHA256" },
      tokenMilliseconds: 3000,
      storages: [
        { name: "local-zfs", dataset: "rpool/data", ...zvols },
        { name: "tank-hdd", dataset: "tank", nodeNames: ["birch", "alder"], ...zvols },
        { name: "filer", type: "Directory", path: "/mnt/pve/filer", shared: true },
      ],
      containers: { allowPrivileged: true, hostFolders: [{ path: "/srv/films", readOnly: true }] },
      guestIds: { lower: 9001, upper: 1_000_000 },
      replication: { hostBandwidth: "100Mi" },
      migration: { type: "Insecure", network: "198.51.100.0/24" },
      ha: { shutdownPolicy: "Failover", maxWorkers: 2 },
    });
    assert.deepEqual(
      Object.entries(specs("ClusterNode")).map(([name, { nodeId, links }]) => `${name} ${nodeId} ${links[1].address}`),
      ["cedar 4 198.51.100.13", "alder 1 198.51.100.11", "birch 2 198.51.100.12"],
    );
    told(
      /^datacenter.cfg:5: .*corosync's preferred link/,
      /^storage.cfg:17: .*lvmthin/,
      /^storage.cfg:23: .*does not mount/,
    );
  });

  it("gives each machine as it is before its first section", () => {
    const { dns1: _dns1, media: _media, ...guests } = specs("Guest");
    const summary = ([name, { vmid, initialNodeName, resources, volumes }]) =>
      [
        name,
        vmid,
        initialNodeName,
        resources.cpu,
        resources.memory,
        ...volumes.map((v) => `${v.name}@${v.storageName}:${v.size}:${v.image ?? "in place"}`),
      ].join(" ");
    assert.deepEqual(Object.entries(guests).map(summary), [
      "www1 100 alder 4 4Gi disk-0@local-zfs:32Gi:in place",
      "db-example-org 101 birch 4 12000Mi disk-1@local-zfs:16Gi:in place disk-0@tank-hdd:1Ti:in place",
      "office-win 102 cedar 4 8Gi sata0@local-zfs:80Gi:vm-102-sata0",
      "vm-103 103 alder 1 512Mi virtio0@filer:4608Mi:vm-103-virtio0",
      "www1-104 104 alder 2 2Gi disk-0@local-zfs:10444Mi:in place",
    ]);
    for (const { source, vmid, machine } of Object.values(guests))
      assert.deepEqual(
        [source, machine.uuid],
        [{ importedFrom: "Proxmox VE" }, `a0000000-0000-4000-8000-000000000${vmid}`],
      );
    const { onBoot, startOrder, startDelaySeconds, volumes, machine } = guests["db-example-org"];
    assert.equal(guests["db-example-org"].stopTimeoutSeconds, 300);
    assert.deepEqual(
      [onBoot, startOrder, startDelaySeconds, machine.cpuModel, machine.agent],
      [true, 1, 60, "host", "Enabled"],
    );
    assert.deepEqual(
      volumes.map(({ bus, bootOrder, replicate }) => [bus, bootOrder, replicate]),
      [
        ["SCSI", 1, undefined],
        ["SCSI", undefined, false],
      ],
    );
    assert.deepEqual(machine.networks, [
      { name: "net0", bridge: "vmbr0", macAddress: "00:00:5e:00:53:11", vlan: 20, slot: 18 },
      { name: "net1", bridge: "vmbr1", macAddress: "00:00:5e:00:53:12", slot: 19 },
    ]);
    const windows = guests["office-win"].machine;
    assert.deepEqual(
      [windows.operatingSystem, windows.firmware, windows.networks[0].model, windows.cdDrives],
      ["Windows", "UEFI", "E1000e", [{ name: "ide2", image: "guest-drivers", bootOrder: 2 }]],
    );
    const { networks, cloudInit } = guests["www1-104"].machine;
    assert.deepEqual(
      [networks[0].address, networks[0].gateway, cloudInit.user, cloudInit.nameservers, cloudInit.sshKeys[1]],
      ["192.0.2.104/24", "192.0.2.1", "keeper", ["192.0.2.53"], "ssh-ed25519 NOT+A/KEY two@example.org"],
    );
    assert.equal(
      all("Guest")[0].metadata.annotations["quorate.dev/notes"],
      "Shop front: https://shop.example.org\n\nGrüße, 100% hand-made",
    );
  });

  it("gives each container, with its datasets in place", () => {
    const { dns1, media } = specs("Guest");
    const [source, storageName] = [{ importedFrom: "Proxmox VE" }, "local-zfs"];
    const eth0 = { name: "eth0", bridge: "vmbr0" };
    assert.deepEqual(dns1, {
      vmid: 200,
      initialNodeName: "birch",
      source,
      onBoot: true,
      startOrder: 0,
      resources: { cpu: 1, memory: "256Mi" },
      volumes: [{ name: "rootfs", storageName, size: "4Gi" }],
      container: {
        hostname: "dns1",
        nameservers: ["203.0.113.53"],
        networks: [{ ...eth0, macAddress: "00:00:5e:00:53:20", address: "192.0.2.53/24", gateway: "192.0.2.1" }],
      },
    });
    assert.deepEqual(media, {
      vmid: 201,
      initialNodeName: "cedar",
      source,
      resources: { cpu: 2, memory: "3Gi" },
      volumes: [
        { name: "rootfs", storageName, size: "12Gi" },
        { name: "mp1", storageName, size: "1Ti", mountPath: "/var/cache/player", replicate: false },
      ],
      container: {
        privileged: true,
        nesting: true,
        swap: "512Mi",
        hostname: "Media",
        networks: [{ ...eth0, macAddress: "00:00:5e:00:53:21", vlan: 30 }],
        hostFolders: [{ name: "mp0", hostPath: "/srv/films", mountPath: "/media/films", readOnly: true }],
      },
    });
    assert.equal(all("Guest")[5].metadata.annotations["quorate.dev/notes"], "resolver for 192.0.2.0/24");
  });

  it("gives a template without what only one machine can have", () => {
    assert.deepEqual(specs("GuestTemplate")["cloud-base"], {
      resources: { cpu: 1, memory: "1Gi" },
      volumes: [
        { name: "scsi0", storageName: "local-zfs", size: "2252Mi", bus: "SCSI", bootOrder: 1, image: "vm-9000-scsi0" },
      ],
      machine: { cpuModel: "kvm64", hotPlug: "Enabled", networks: [{ name: "net0", bridge: "vmbr0" }], cloudInit: {} },
    });
  });

  it("reports what is not imported, with file and line", () => {
    told(
      /100.conf:42: snapshot "with_ram".*vm-100-state-with_ram/,
      /101.conf:23: .*pending changes \(cores: 6, delete: net1, memory: 16384\)/,
      /101.conf:20: unused0/,
      /101.conf:9: net1 mtu/,
      /101.conf:1: .*cannot fail over: volume disk-0/,
      /102.conf:17: usb0/,
      /200.conf:11: .*zfs rename rpool\/data\/subvol-200-disk-0 rpool\/data\/vm-200-rootfs$/,
      /200.conf:7: net0 firewall/,
      /200.conf:16: snapshot "pre_upgrade"/,
      /201.conf:1: it is privileged/,
      /201.conf:2: cpulimit: 1.5 becomes 2/,
      /201.conf:3: features mount/,
      /201.conf:7: mp1: it has no limit/,
      ...[12, 13, 14, 15].map((line) => new RegExp(`201.conf:${line}: lxc.* not taken over`)),
      /^ha\/resources.cfg:15: .*"150" has no configuration/,
      /^replication.cfg:27: .*being removed/,
    );
  });

  it("says that a mount point without backup=1 is in backups from now on", () => {
    told(/201.conf:7: mp1: Proxmox VE leaves it out of backups/);
    assert.doesNotMatch(resultOf(VERSION_9).text, /leaves it out of backups/);
  });

  it("gives HA, replication and backups", () => {
    assert.deepEqual(specs("HAResource"), {
      www1: { state: "Started", groupName: "front" },
      "db-example-org": {
        state: "Started",
        groupName: "with-tank",
        maxRestarts: 3,
        maxRelocations: 0,
      },
      "vm-103": { state: "Stopped" },
      dns1: { state: "Started", groupName: "front" },
    });
    const group = ({ nodes, enforcement, failback }) =>
      `${nodes.map(({ name, priority }) => name + priority)} ${enforcement} ${failback}`;
    assert.deepEqual(Object.values(specs("HAGroup")).map(group), [
      "birch1,alder2,cedar0 Preferred Automatic",
      "alder0,birch0 Required Never",
      "cedar0 Preferred Automatic",
    ]);
    const job = ([name, { schedule, timeZone, bandwidth, suspend }]) =>
      [name, schedule, timeZone, bandwidth, suspend].filter(Boolean).join("|");
    assert.deepEqual(Object.entries(specs("ReplicationJob")).map(job), [
      "www1.birch|*/5|Europe/Berlin",
      "www1.cedar|*/15|Europe/Berlin",
      "db-example-org.alder|mon..fri 7..18:00/15|Europe/Berlin|12500k",
      "www1-104.birch|weekly|Europe/Berlin|true",
      "dns1.alder|*/30|Europe/Berlin",
    ]);
    const common = { storeName: "filer", timeZone: "Europe/Berlin" };
    const label = { "backup.quorate.dev/vzdump-1": "true" };
    const matchExpressions = [{ key: "backup.quorate.dev/backup-5a17c0de-00a1", operator: "NotIn", values: ["false"] }];
    assert.deepEqual(Object.values(specs("BackupPolicy")), [
      { ...common, guestSelector: { matchExpressions }, schedule: "sat 02:00", retention: { last: 2, weekly: 4 } },
      { ...common, guestSelector: { matchLabels: label }, schedule: "mon,wed,fri 1:15", retention: { last: 3 } },
    ]);
    assert.deepEqual(
      all("Guest").flatMap(({ metadata }) => (metadata.labels ? [metadata.name, metadata.labels] : [])),
      ["db-example-org", label, "dns1", label, "media", { [matchExpressions[0].key]: "false" }],
    );
    assert.deepEqual(specs("BackupStore").filer.folder, { path: "/mnt/pve/filer/quorate" });
  });
});

describe("a tree of version 9", () => {
  const { all, specs, told, text } = resultOf(VERSION_9);

  it("gives rules, and reverses a job after a failover", () => {
    assert.deepEqual(specs("HARule"), {
      "ha-rule-1": {
        nodeAffinity: {
          guestNames: ["on"],
          nodes: [
            { name: "alder", priority: 1 },
            { name: "birch", priority: 0 },
          ],
          enforcement: "Required",
        },
      },
      "not-cedar": {
        enabled: false,
        nodeAffinity: { guestNames: ["1e3"], nodes: [{ name: "alder" }, { name: "birch" }], enforcement: "Preferred" },
      },
      apart: { guestAffinity: { affinity: "Apart", guestNames: ["on", "1e3"] } },
    });
    assert.deepEqual(specs("HAResource"), { on: { state: "Started", failback: "Never" }, "1e3": { state: "Ignored" } });
    assert.deepEqual(specs("ReplicationJob"), {
      "1e3.alder": { guestName: "1e3", targetNodeName: "alder", schedule: "22:30", transfer: { type: "Insecure" } },
    });
    told(/rules.cfg:\d+: rule together is left out/, /302.conf:1: .*"gone" is no node/, /--time-zone/);
  });

  it("keeps a trunk, and leaves hot-plug off where it was", () => {
    const conf = "name: wall\nhotplug: usb\nnet0: virtio=02:00:00:00:00:09,bridge=vmbr0,tag=5,trunks=10;20-29;5000";
    const result = resultOf({ ...VERSION_9, "nodes/alder/qemu-server/305.conf": conf });
    const { hotPlug, networks } = result.specs("Guest").wall.machine;
    assert.deepEqual([hotPlug, networks[0].vlan, networks[0].trunk], [undefined, 5, ["10", "20-29"]]);
    result.told(/only 2 of 3/);
  });

  it("gives a machine with Secure Boot, tags and two disks of one name", () => {
    const { volumes, machine, resources, stopTimeoutSeconds } = specs("Guest").on;
    assert.equal(stopTimeoutSeconds, 3600);
    assert.deepEqual(
      volumes.map(({ name, size, bootOrder }) => [name, size, bootOrder]),
      [
        ["disk-0", "1536Mi", 2],
        ["disk-0-scsi1", "4Gi", 1],
      ],
    );
    assert.deepEqual(
      [resources.memory, machine],
      [
        "8Gi",
        {
          operatingSystem: "Windows",
          machineType: "pc-q35-9.2",
          hotPlug: "Enabled",
          firmware: "UEFI",
          secureBoot: "Enabled",
          tpm: "Enabled",
          agent: "Enabled",
          networks: [{ name: "net0", bridge: "vmbr0", macAddress: "bc:24:11:00:00:01" }],
        },
      ],
    );
    assert.deepEqual(all("Guest")[0].metadata.labels, {
      "tag.quorate.dev/web": "true",
      "tag.quorate.dev/c": "true",
      "tag.quorate.dev/Team_A": "true",
      "quorate.dev/pool": "Prod.web",
      "backup.quorate.dev/rest": "false",
    });
    told(
      /zfs rename hdd\/vm-300-disk-0 hdd\/vm-300-disk-0-scsi1$/,
      /:16: scsi2: .*disk of the host/,
      /:20: brand-new: not taken over/,
      /:12: net1: .*disconnected/,
      /machine viommu/,
    );
  });

  it("gives limits and CPU weights", () => {
    const conf =
      "name: slow\ncpuunits: 200\nscsi0: fast:vm-305-disk-0,size=1G,mbps_wr=2.5,iops=300\nnet0: virtio,bridge=br0,rate=10\n";
    const { resources, volumes, machine } = resultOf({ ...VERSION_9, "nodes/alder/qemu-server/305.conf": conf }).specs(
      "Guest",
    ).slow;
    assert.deepEqual(
      [resources.cpuWeight, volumes[0].limits, machine.networks[0].limits],
      [200, { writeBandwidth: "2500k", iops: 300 }, { bandwidth: "10M" }],
    );
  });

  it("gives a container with its id map, and a template of containers", () => {
    const { resources, volumes, container } = specs("Guest")["files-example-org"];
    assert.deepEqual(
      [resources.cpu, volumes.map(({ name, mountPath, image }) => [name, mountPath, image])],
      [
        2,
        [
          ["rootfs", undefined, undefined],
          ["mp1", "/srv/data", "ct-303-mp1"],
        ],
      ],
    );
    assert.deepEqual(container, {
      idMap: [
        { type: "User", containerId: 0, hostId: 100000, count: 1000 },
        { type: "Group", containerId: 0, hostId: 100000, count: 65536 },
        { type: "User", containerId: 1000, hostId: 1000, count: 1 },
      ],
      nesting: true,
      keyctl: true,
      swap: "512Mi",
      hostname: "files.example.org",
      searchDomains: ["example.org"],
      networks: [
        { name: "lan", bridge: "vmbr0", ipv6Address: "2001:db8::3/64", ipv6Gateway: "2001:db8::1", dhcp: false },
        { name: "eth1", bridge: "vmbr1" },
      ],
    });
    assert.deepEqual(specs("GuestTemplate").base, {
      resources: { cpu: 0, memory: "512Mi" },
      volumes: [{ name: "rootfs", storageName: "fast", size: "8Gi", image: "ct-304-rootfs" }],
      container: { swap: "512Mi", networks: [{ name: "eth0", bridge: "vmbr0" }] },
    });
    assert.equal(specs("Cluster").grove.containers, undefined);
    told(
      /303.conf:3: dev0/,
      /:6: mp0: left out.*\/etc\/ssl/,
      /:7: .*Before you shut the container down.*pct exec 303/,
      /:9: .*named eth1/,
      /:10: .*clone of/,
    );
    const mapsRoot = `${VERSION_9["nodes/alder/lxc/303.conf"]}\nlxc.idmap: u 2000 0 1`;
    resultOf({ "nodes/a/lxc/303.conf": mapsRoot }).told(/container 303 .* is not taken over: its lxc.idmap/);
  });

  it("gives the data center's settings and backup jobs, and prints no password", () => {
    const { guestIds, migration, ha, storages } = specs("Cluster").grove;
    assert.deepEqual(
      [guestIds, migration, ha, storages.map(({ name }) => name)],
      [
        { lower: 1000, upper: 2000 },
        { type: "Secure", network: "203.0.113.0/24" },
        { scheduler: { mode: "Static", rebalanceOnStart: true } },
        ["fast", "slow"],
      ],
    );
    const { nightly, rest } = specs("BackupPolicy");
    assert.deepEqual(
      [nightly.guestSelector, nightly.suspend, nightly.retention],
      [{ matchLabels: { "quorate.dev/pool": "Prod.web" } }, true, undefined],
    );
    assert.deepEqual(rest.guestSelector.matchExpressions, [
      { key: "backup.quorate.dev/rest", operator: "NotIn", values: ["false"] },
    ]);
    told(/write a BackupStore named vault/, /realm-sync/, /cipassword/, /http_proxy/);
    assert.doesNotMatch(text, /hunter2/);
  });
});

it("a host that is in no cluster is a cluster of one", () => {
  const { specs, told } = resultOf({ "nodes/PVE/qemu-server/100.conf": "scsi0: local-lvm:vm-100-disk-0,size=8G\n" });
  assert.deepEqual(
    [Object.keys(specs("ClusterNode")), specs("Guest")["vm-100"].volumes[0].storageName],
    [["pve"], "local-lvm"],
  );
  told(/^corosync.conf:1: there is no such file/, /add a storage named local-lvm/);
});

it("reports that a volume without ACLs gets them", () => {
  const withAcl = (acl) => resultOf({ "nodes/a/lxc/200.conf": `rootfs: local:200/a.raw,acl=${acl},size=8G` });
  withAcl(0).told(/200.conf:1: rootfs acl: not taken over; each volume has ACLs/);
  assert.doesNotMatch(withAcl(1).text, /rootfs acl/);
});

it("reports a disk shared by two machines, one too large to upload, and a card without an address", () => {
  const { told, text } = resultOf({
    ...VERSION_9,
    "nodes/alder/qemu-server/310.conf": [
      "scsi0: fast:vm-300-disk-0,size=1G",
      "scsi1: lvm:vm-310-disk-0,size=400G",
      "scsi2: all:vm-310-disk-0,size=500G",
      "ide2: fast:vm-310-cloudinit,media=cdrom",
      "net0: virtio=52:54:00:00:03:10,bridge=vmbr0",
    ].join("\n"),
  });
  told(
    /310.conf:1: scsi0: .*attached to machine 300 too/,
    /310.conf:2: .*256 GiB/,
    /310.conf:3: .*rename it to tank\/vm\/vm-310-scsi2/,
    /310.conf:1: ipconfig0: .*DHCP/,
  );
  assert.doesNotMatch(text, /rename tank\/vm\/vm-300-disk-0/);
});

describe("the files", () => {
  const resultIn = async (folder) => importProxmox(await readTree(folder), { wallMs: 0 });
  const inCopy = async (work) => {
    const folder = await mkdtemp(join(tmpdir(), "pve-"));
    await cp(join(TESTDATA, "proxmox"), folder, { recursive: true });
    await work(folder).finally(() => rm(folder, { recursive: true }));
  };

  it("give the same result however they were saved, and with the links of a host", () =>
    inCopy(async (folder) => {
      const clean = await resultIn(folder);
      await symlink("nodes/alder", join(folder, "local"));
      for (const kind of ["qemu-server", "lxc"]) await symlink(`nodes/alder/${kind}`, join(folder, kind));
      await mkdir(join(folder, "priv"));
      for (const saved of [
        (text) => text.replaceAll("\n", "\r\n"),
        (text) => `\ufeff${text}`,
        (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
        (text) => text.replaceAll("\n", " \n").replaceAll("\t", "    ").trimEnd(),
      ]) {
        for (const [path, text] of Object.entries(SAMPLE)) await writeFile(join(folder, path), saved(text));
        const { manifests, notices } = await resultIn(folder);
        assert.deepEqual([yamlOf(manifests), notices], [yamlOf(clean.manifests), clean.notices]);
      }
    }));

  it("are reported if unread, and rejected if too large or not regular files", () =>
    inCopy(async (folder) => {
      await mkdir(join(folder, "firewall"));
      await writeFile(join(folder, "firewall/100.fw"), "[RULES]\n");
      assert.match(
        (await resultIn(folder)).notices.join("\n"),
        /^firewall\/100.fw:1: not read; Quorate has no firewall/m,
      );
      await assert.rejects(readTree(join(folder, "ha")), /neither corosync.conf nor/);
      await truncate(join(folder, "storage.cfg"), 2 ** 20 + 1);
      await assert.rejects(readTree(folder), /storage.cfg has 1048577 bytes, and may have 1 MiB/);
      await mkdir(join(folder, "ha/rules.cfg"));
      await assert.rejects(readTree(folder), /rules.cfg is no regular file/);
    }));
});

describe("properties", () => {
  it("a damaged tree gives valid objects of different names", async () => {
    const holds = (files) => {
      const { manifests, notices } = imported(files);
      for (const manifest of manifests) assert.deepEqual(validate(manifest.kind, objectOf(manifest)), []);
      assert.equal(new Set(manifests.map(({ kind, name }) => `${kind}/${name}`)).size, manifests.length);
      assert.ok(notices.every((line) => !line.includes("\n")));
    };
    await fc.assert(fc.property(damagedTrees, holds), { numRuns: LONG ? 1000 : 50 });
  });

  it("each line of any text is a comment, a section, or reported if unused", async () => {
    const line = fc.oneof(
      fc.stringMatching(/^\t?[a-c]{1,2}[: ]{1,2}[a-c,=]{0,3}$/),
      fc.stringMatching(/^[^\n#[]{0,8}$/),
    );
    const holds = (lines) => {
      const text = lines.map((each, index) => (each.trim() === "" ? each : `${each}${index}`)).join("\n");
      const expected = lines.flatMap((each, index) => (each.trim() === "" ? [] : index + 1));
      const told = (notices) => [...new Set(notices.lines().map((each) => Number(each.split(":")[1])))];
      const [keys, sections] = [new Notices(), new Notices()];
      parseKeyFile("f", text, keys).settings.finish({ advice: {} });
      for (const { settings } of parseSections("f", text, sections)) {
        settings.say("a section");
        settings.finish({ advice: {} });
      }
      assert.deepEqual([told(keys), told(sections)], [expected, expected]);
    };
    await fc.assert(fc.property(fc.array(line), holds));
  });

  it("any names become valid and different ones", async () => {
    const name = fc.oneof(fc.stringMatching(/^[aA._-]{0,3}(-[23])?$/), fc.string({ unit: "grapheme", maxLength: 20 }));
    const holds = (wanted) => {
      const names = [
        ...uniqueNames([...wanted.keys()], 8, (index) => ({ wanted: wanted[index], fallback: "a" })).values(),
      ];
      assert.equal(new Set(names).size, wanted.length);
      for (const each of names) assert.match(each, /^[a-z0-9]([a-z0-9-]{0,6}[a-z0-9])?$/);
    };
    await fc.assert(fc.property(fc.array(name), holds));
  });
});
