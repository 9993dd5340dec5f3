import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, it } from "node:test";
import { systemClock } from "../../../lib/clock.ts";
import { until } from "../../../lib/kube/testing/until.ts";
import { processLog } from "../../../lib/log.ts";
import { GuestSources } from "../../protection/snapshots/sources.ts";
import { replicate } from "../../replication/jobs/index.ts";
import {
  checksum,
  diskOf,
  FIRST_CONTAINER,
  scribble,
  shell,
  succeeded,
  TwoNodes,
  volumeRef,
} from "../../replication/jobs/testing/index.ts";
import { AdoptionScanner } from "../../reports/status/adoption-scanner.ts";
import { IN_KERNEL, listing, makeArchive, ROOT } from "../../storage/drivers/testing/file-systems.ts";
import { anyZfs, underTest } from "../../storage/drivers/testing/under-test.ts";
import { importDisks } from "./index.ts";

const MIB = 1024 * 1024;
const disk = volumeRef("disk-0");
const DATASET = "tank/guests/vm-100-disk-0";
const BASE = "__replicate_100-0_1767225600__";

describe("datasets that are named and snapshotted as Proxmox VE does it", anyZfs, () => {
  let lab: TwoNodes;
  const log = Object.assign(processLog("test"), { level: "silent" });
  const volume = { name: "disk-0", storageName: "tank", size: "16Mi", replicate: true };
  const guestWith = (spec = {}, metadata = {}) => ({
    metadata: { name: "web", namespace: "lab", uid: "u100", annotations: { "quorate.dev/adopt": "u100" }, ...metadata },
    spec: {
      vmid: 100,
      initialNodeName: "n1",
      source: { importedFrom: "Proxmox VE" },
      volumes: [volume],
      resources: { cpu: 1, memory: "1Gi" },
      machine: { driver: "QEMU" },
      ...spec,
    },
    status: { nodeName: "n1", vmid: 100 },
  });
  const parts = () => ({
    node: "n1",
    namespace: "lab",
    storages: { of: () => lab.n1.storage },
    drivers: {
      provision: async ({ volumes, uid }, fresh) => {
        for (const ref of volumes.filter(({ volume }) => fresh.has(volume)))
          await lab.n1.storage.ensureVolume(ref, {
            sizeBytes: ref.sizeBytes,
            image: `/var/lib/${ref.image}`,
            guest: uid,
          });
      },
    },
  });
  const ownerOn = async (node) => (await node.storage.inspect([disk]))[0].guest;
  const run = (from, to) =>
    replicate({ job: "100-2", source: from.name, target: to.name, volumes: [disk] }, lab.parts(from, to));

  async function copy(what, to) {
    const receiver = lab.n2.machine.host.spawn("zfs", ["receive", to], { stdio: ["pipe", "ignore", "inherit"] });
    const sender = lab.n1.machine.host.spawn("zfs", ["send", ...what], { stdio: ["ignore", "pipe", "inherit"] });
    sender.stdout.pipe(receiver.stdin);
    assert.equal((await once(receiver, "close"))[0], 0);
  }

  before(async () => {
    lab = await TwoNodes.start({ n1: 256 * MIB, n2: 256 * MIB });
    const n1 = lab.n1.machine;
    await shell(lab.n1, "mount -t tmpfs tmpfs /var/lib");
    if (underTest.name === "zvol")
      await shell(lab.n1, `zfs create -s -V 16M ${DATASET} && udevadm wait ${diskOf(disk)}`);
    else await shell(lab.n1, `zfs create ${DATASET} && truncate -s 16M ${diskOf(disk)}`);
    await scribble(lab.n1, disk, { mib: 8 });
    await n1.zfs("snapshot", `${DATASET}@before_upgrade`);
    await n1.zfs("snapshot", `${DATASET}@${BASE}`);
    await copy([`${DATASET}@${BASE}`], DATASET);
    await scribble(lab.n1, disk, { mib: 1, at: 10 });
  });
  after(() => lab?.[Symbol.asyncDispose]());

  it("are reported with the time of their newest snapshot", async () => {
    const foundOn = async ({ machine: { host }, storage }) => {
      const cluster = () => ({ spec: { storages: [{ name: "tank" }] } });
      const found = new AdoptionScanner(
        { namespace: "lab", host, clock: systemClock, log },
        { cluster, storage: () => storage, here: () => [] },
      );
      return (await found.searchFor([guestWith()])).disks[0];
    };
    const [source, replica] = [await foundOn(lab.n1), await foundOn(lab.n2)];
    assert.match(source.snapshotTime, /^20.*Z$/);
    assert.deepEqual(replica, { vmid: 100, volume: "disk-0", storageName: "tank", snapshotTime: source.snapshotTime });
  });

  it("stay untouched without consent, on another node, beside a missing disk, if too large, or while in use", async () => {
    const refused = (guest, pattern) => assert.rejects(importDisks(guest, parts()), pattern);
    await refused(guestWith({}, { annotations: {} }), /nobody has confirmed/);
    await refused(guestWith({ initialNodeName: "n2" }), /only on spec.initialNodeName/);
    await refused(
      guestWith({ volumes: [volume, { ...volume, name: "disk-1" }] }),
      /no dataset tank\/guests\/vm-100-disk-1/,
    );
    await refused(guestWith({ volumes: [{ ...volume, size: "8Mi" }] }), /raise the size of volume "disk-0" to 16Mi/);
    const file = { ...volume, name: "early", image: "none" };
    await refused(guestWith({ initialNodeName: "n2", volumes: [file, volume] }), /only on spec.initialNodeName/);
    const pid = await shell(lab.n1, `exec 3<${diskOf(disk)}; sleep 600 >/dev/null 2>&1 & echo $!`);
    try {
      await refused(guestWith(), /vm-100-disk-0 is open in process \d+ of n1/);
    } finally {
      await shell(lab.n1, `kill ${pid}`);
    }
    assert.equal(await ownerOn(lab.n1), undefined);
  });

  it("are adopted in place beside a disk from a file, and the guest starts only then", async () => {
    const before = await checksum(lab.n1, disk);
    await shell(lab.n1, "head -c 16M /dev/urandom >/var/lib/file");
    let guest = guestWith({ volumes: [volume, { ...volume, name: "sata0", image: "file" }] });
    const sources = new GuestSources({
      ...parts(),
      host: lab.n1.machine.host,
      clock: systemClock,
      log,
      caches: { guests: () => [guest], isAdopted: () => true, subscribe: () => () => {} },
      client: { applyStatus: async (_, { status }) => ({ ...guest, status: { ...guest.status, ...status } }) },
      guests: {
        holds: async (held) => {
          guest = held;
        },
      },
    });
    await assert.rejects(sources.requireDisks(guest), /waits for its disks/);
    const stop = new AbortController();
    const running = sources.run(stop.signal);
    await until("the disks", async () => guest.status.volumes !== undefined, 300).finally(() => stop.abort());
    await running;
    await sources.requireDisks(guest);
    assert.deepEqual(
      guest.status.volumes.map(({ name }) => name),
      ["disk-0", "sata0"],
    );
    assert.deepEqual([await ownerOn(lab.n1), await checksum(lab.n1, disk)], ["u100", before]);
    assert.equal(await checksum(lab.n1, volumeRef("sata0")), await shell(lab.n1, "md5sum </var/lib/file"));
    const other = guestWith({}, { uid: "other", annotations: { "quorate.dev/adopt": "other" } });
    await assert.rejects(importDisks(other, parts()), /belongs to another Guest/);
  });

  it("the first run is incremental, turns the replica into a copy, and keeps the snapshots of Proxmox VE", async () => {
    const [sent] = succeeded(await run(lab.n1, lab.n2)).volumes;
    assert.equal(sent.kind, "incremental");
    assert.ok(sent.bytes > MIB && sent.bytes < 2 * MIB, `${sent.bytes} bytes`);
    assert.equal(await checksum(lab.n2, disk), await checksum(lab.n1, disk));
    succeeded(await run(lab.n1, lab.n2));
    const [[source], [replica]] = [await lab.n1.storage.inspect([disk]), await lab.n2.storage.inspect([disk])];
    const foreign = ({ versions }) => versions.flatMap(({ name, job }) => (job === undefined ? name : []));
    assert.deepEqual(
      [replica.guest, replica.replicaOf, foreign(replica), foreign(source)],
      ["u100", "100-2", [BASE], ["before_upgrade", BASE]],
    );
  });

  it("a container's subvolume is adopted with its owners and ACLs on both hosts", async () => {
    const { n1, n2 } = lab;
    const ref = volumeRef("disk-0", FIRST_CONTAINER);
    const [old, dataset] = ["subvol", "vm"].map((prefix) => `tank/guests/${prefix}-${ref.vmid}-disk-0`);
    const folderOf = (name) => name.replace("tank", "/run/pool");
    await n1.machine.zfs(
      "create",
      "-o",
      "refquota=16M",
      ...(IN_KERNEL ? ["-o", "acltype=posixacl", "-o", "xattr=sa"] : []),
      old,
    );
    const acl = IN_KERNEL ? `setfacl -m u:${ROOT + 7}:r etc; setfacl -d -m g:${ROOT + 8}:rx etc` : "true";
    await shell(
      n1,
      `set -e; cd ${folderOf(old)}; tar --acls --xattrs -xf ${await makeArchive(n1.machine.host)}; chown -hR ${ROOT}:${ROOT} .; ${acl}`,
    );
    await n1.machine.zfs("snapshot", `${old}@${BASE}`);
    // Proxmox VE sends the properties along, and its replica is mounted.
    await copy(["-R", `${old}@${BASE}`], old);
    await shell(n1, `echo later >${folderOf(old)}/etc/later`);
    const wanted = await listing(n1.machine.host, folderOf(old));
    if (IN_KERNEL) assert.match(wanted, /system.posix_acl_default/);
    for (const node of [n1, n2]) {
      // ZFS in user space ends its own unmount too late for the rename.
      if (!IN_KERNEL) await node.machine.zfs("unmount", old);
      await node.machine.zfs("rename", old, dataset);
      await shell(node, `mountpoint -q ${folderOf(dataset)} || zfs mount ${dataset}`);
    }

    const container = (privileged, size = "16Mi") => ({
      ...guestWith(
        { vmid: ref.vmid, machine: undefined, container: { privileged }, volumes: [{ ...volume, size }] },
        { uid: ref.guest, annotations: { "quorate.dev/adopt": ref.guest } },
      ),
      status: { nodeName: "n1", vmid: ref.vmid },
    });
    await assert.rejects(importDisks(container(IN_KERNEL), parts()), /give it the id map|ZFS in user space/);
    await assert.rejects(importDisks(container(!IN_KERNEL, "8Mi"), parts()), /raise the size .* to 16Mi/);
    const running = `mount --move ${folderOf(dataset)} /mnt; echo $$; exec sleep 600 >/dev/null 2>&1`;
    // The substitution waits for the output. A host with its own kernel does not wait for a background process.
    const pid = await shell(n1, `echo $(unshare --mount sh -c '${running}' 2>/dev/null &)`);
    try {
      await assert.rejects(importDisks(container(!IN_KERNEL), parts()), new RegExp(`is open in process ${pid} of n1`));
    } finally {
      await shell(n1, `kill ${pid}; while [ -e /proc/${pid}/ns/mnt ]; do sleep 0.1; done`);
    }
    for (const _ of [1, 2]) await importDisks(container(!IN_KERNEL), parts());
    assert.equal(await listing(n1.machine.host, (await n1.storage.activate(ref, ref.guest)).path), wanted);

    const request = { job: `${ref.vmid}-2`, source: "n1", target: "n2", volumes: [ref] };
    const [sent] = succeeded(await replicate(request, lab.parts(n1, n2))).volumes;
    assert.ok(sent.kind === "incremental" && sent.bytes < MIB / 2, `${sent.kind}, ${sent.bytes} bytes`);
    for (const node of [n1, n2]) assert.equal(await shell(node, `ls -A ${folderOf(dataset)} 2>/dev/null || true`), "");
    assert.equal(await listing(n2.machine.host, (await n2.storage.activate(ref, ref.guest)).path), wanted);
  });
});
