/**
 * The controller, one agent's part and the plugin, with the chart's roles and policies, on real btrfs and restic.
 * Placement and the guest are played.
 */

import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { NodeBackups } from "../../agent/protection/backups/index.ts";
import { digestOf, quickRepository, STORAGES } from "../../agent/protection/backups/testing/index.ts";
import { ConsistentSets, nodeSnapshots, readJournal } from "../../agent/protection/snapshots/index.ts";
import { SnapshotMutex } from "../../agent/replication/jobs/index.ts";
import { GuestLocks } from "../../agent/runtime/index.ts";
import { Storages } from "../../agent/storage/drivers/index.ts";
import { listing, makeArchive, UNPRIVILEGED } from "../../agent/storage/drivers/testing/file-systems.ts";
import { btrfsMissing, type StorageHost, startBtrfsNode } from "../../agent/storage/drivers/testing/index.ts";
import { openStorage } from "../../agent/storage/drivers/testing/open-storage.ts";
import { agentClient, controllersClient, RELEASE_NAMESPACE, startApiWithAccess } from "../../charts/quorate/testing.ts";
import { Controllers } from "../../controllers/controllers.ts";
import { applyAll } from "../../controllers/membership/testing/index.ts";
import {
  API_VERSION,
  BACKUP_STORES,
  BACKUPS,
  CLUSTERS,
  findCondition,
  GUESTS,
  nodeLeaseName,
  RESTORES,
} from "../../crds/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { createLease, KubeClient, renewLease, WatchCache } from "../../lib/kube/index.ts";
import { type ControlPlane, whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { processLog } from "../../lib/log.ts";
import { LONG } from "../../lib/testing/long.ts";
import { blocksOf, type } from "../docs/testing/page.ts";
import { waitFor } from "../lab/index.ts";
import { resticBinary } from "../tools/index.ts";

const [namespace, node, log] = ["lab", "n1", processLog("test")];
const storages = [
  { name: "tank", type: "Btrfs", path: "/srv/tank" },
  { name: "plain", type: "Directory", path: "/srv/plain" },
];
const volumes = ["root", "data", "uefi-vars", "tpm-state"].map((name) => ({ name, storageName: "tank", size: "4Mi" }));
const guestSpec = {
  resources: { cpu: 1, memory: "96Mi" },
  machine: { driver: "QEMU", firmware: "UEFI", tpm: "Enabled" },
  volumes: volumes.slice(0, 2),
};
const diskOf = (volume: string) => `/srv/tank/vm-100-${volume}/live/disk.raw`;
const until = <T>(what: string, holds: () => Promise<T>) => waitFor(holds, 120_000, what, { intervalMs: 500 });

describe("backups through the API", { skip: whyNoControlPlane() ?? btrfsMissing() }, () => {
  let plane: ControlPlane;
  let machine: StorageHost;
  let admin: KubeClient;
  const locks = new GuestLocks(clock);
  const end = new AbortController();
  const running: Promise<unknown>[] = [];
  const sh = (line: string) => machine.host.run("sh", ["-ec", line], { timeoutMs: 60_000 });
  const scribble = (volume: string, mib: number) =>
    sh(`dd if=/dev/urandom of=${diskOf(volume)} bs=1M count=${mib} conv=notrunc,fsync`);
  const digests = () => volumes.map(({ name }) => digestOf(machine.host, diskOf(name)));
  const quorate = (...words: string[]) => {
    const options = { env: { KUBECONFIG: plane.kubeconfig }, timeout: 120_000 };
    const program = join(import.meta.dirname, "../../bin/kubectl-quorate");
    return execa(program, [...words, "-n", namespace], options);
  };
  const runPlugin = (...words: string[]) => quorate("backup", ...words);
  const plugin = async (...words: string[]) => (await runPlugin(...words)).stdout;
  const setStatus = (name: string, status: object, kind = "guest") =>
    plane.kubectl([
      "patch",
      kind,
      name,
      "-n",
      namespace,
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status }),
    ]);
  const backups = async () => (await admin.list(BACKUPS, { namespace })).items;
  const backUp = async (name: string) => {
    await applyAll(plane, namespace, [
      { kind: "Backup", metadata: { name }, spec: { guestName: "web", storeName: "vault" } },
    ]);
    const ended = async () => (await backups()).find((one) => one.metadata.name === name && one.status?.completionTime);
    return (await until(`Backup ${name}`, ended))?.status;
  };
  const createAs = (user: string, object: object) =>
    plane.kubectl(["create", "--dry-run=server", "--validate=false", `--as=${user}`, "-n", namespace, "-f", "-"], {
      input: JSON.stringify({ apiVersion: API_VERSION, ...object }),
    });
  const volumeNames = async (name: string) =>
    (await admin.get(GUESTS, { namespace, name }))?.spec.volumes?.map((volume) => volume.name);
  const patchGuest = (name: string, change: object) =>
    plane.kubectl(["patch", "guest", name, "-n", namespace, "--type=json", "-p", JSON.stringify([change])]);
  /** The guest has never had the volume, so its disk is destroyed. */
  const detach = async (name: string, index: number, disk: string) => {
    await patchGuest(name, { op: "remove", path: `/spec/volumes/${index}` });
    await until("the disk to go", async () => !(await sh("ls /srv/tank /srv/plain")).stdout.includes(disk));
  };
  const store = () => admin.get(BACKUP_STORES, { namespace, name: "vault" });

  async function startAgent() {
    const { host } = machine;
    const client = await agentClient(plane, namespace, node);
    const cluster = await admin.get(CLUSTERS, { namespace, name: "lab" });
    const guests = new WatchCache({ client, type: GUESTS, namespace, name: "guests", clock, log });
    await guests.start();
    const caches = {
      cluster: () => cluster,
      isAdopted: () => true,
      jobs: () => [],
      nodes: () => [],
      resource: () => undefined,
      guests: () => guests.list(),
      guest: (name: string) => guests.get(`${namespace}/${name}`),
      subscribe: (onChange: () => void) => guests.subscribe(onChange),
    };
    const parts = {
      node,
      namespace,
      host,
      client,
      secrets: client,
      clock,
      log,
      caches,
      finalSync: async () => {},
      inventory: { disksOf: () => [], subscribe: () => {} },
      locks,
      storages: new Storages({ host, node, cluster: () => cluster }),
      drivers: { quiesce: async () => async () => {} },
      stopped: {
        isAtRest: async () => true,
        whileStopped: (_guest: string, _restore: object, work: () => Promise<void>) => work(),
      },
    };
    const sets = new ConsistentSets(parts, {
      storage: (name) => parts.storages.of(name),
      snapshotMutex: (vmid) => SnapshotMutex.of(host, vmid),
    });
    const snapshots = nodeSnapshots(parts, {
      sets,
      guests: {
        listed: () => new Map(),
        holds: ({ metadata, status }) => setStatus(metadata.name, { volumes: status?.volumes }).then(() => 1),
      },
      fromBackup: (...asked) => agent.fill(...asked),
      volumeFromBackup: (order) => agent.fillVolume(order),
    });
    const script = `#!/bin/sh\nexec ${await resticBinary()} "$@" $(cat /run/limit 2>/dev/null)\n`;
    await host.writeFileAtomic("/run/restic", script, { mode: 0o755 });
    const agent: NodeBackups = new NodeBackups(parts, { sets, restic: "/run/restic" });
    const key = { namespace, name: nodeLeaseName(node) };
    let lease = await createLease(client, key, { holder: `${node}/boot-1`, durationSeconds: 10 });
    const renew = async () => {
      for (; !end.signal.aborted; await clock.sleep(1_000)) lease = await renewLease(client, lease, {});
    };
    running.push(
      snapshots.run(end.signal),
      agent.run(end.signal),
      renew().finally(() => guests.stop()),
    );
    const guest = guests.get(`${namespace}/web`)?.metadata.uid ?? "";
    for (const { name: volume } of volumes)
      await parts.storages.of("tank")?.ensureVolume({ vmid: 100, volume }, { sizeBytes: 4 * 2 ** 20, guest });
  }

  before(async () => {
    [plane, machine] = await Promise.all([startApiWithAccess(), startBtrfsNode(512 * 2 ** 20)]);
    await sh("for folder in /var/cache /var/lib /srv; do mount -t tmpfs tmpfs $folder; done; mkdir /srv/plain");
    await sh(`mount -m --bind ${STORAGES.Btrfs.path} /srv/tank`);
    quickRepository(machine.host.path("/run/store"));
    admin = KubeClient.fromKubeconfig(plane.kubeconfig);
    await plane.kubectl(["create", "namespace", namespace]);
    await plane.kubectl([
      "create",
      "secret",
      "generic",
      "vault",
      "-n",
      namespace,
      "--from-literal=RESTIC_PASSWORD=correct horse",
    ]);
    const verification = { schedule: "*/1", dataPercent: 100 };
    await applyAll(plane, namespace, [
      { kind: "Cluster", metadata: { name: "lab" }, spec: { links: [{ network: "10.6.0.0/24" }], storages } },
      { kind: "ClusterNode", metadata: { name: node }, spec: {} },
      { kind: "Guest", metadata: { name: "web" }, spec: guestSpec },
      {
        kind: "BackupStore",
        metadata: { name: "vault" },
        spec: { secretName: "vault", folder: { path: "/run/store" }, verification },
      },
    ]);
    await setStatus("web", { nodeName: node, lastNodeName: node, vmid: 100, volumes });
    const options = { clock, log, identity: "test", releaseNamespace: RELEASE_NAMESPACE };
    const controllers = new Controllers({
      ...options,
      client: await controllersClient(plane),
      only: ["backups", "host-access", "images", "snapshots"],
    });
    await controllers.start();
    running.push(
      controllers
        .lead({ identity: "test", incarnation: "1", mayAct: () => true, signal: end.signal })
        .finally(() => controllers.stop()),
    );
    await startAgent();
    await until("the store", async () => findCondition(await store(), "Ready")?.status === "True");
  });
  after(async () => {
    end.abort();
    await Promise.allSettled(running);
    await machine?.[Symbol.asyncDispose]();
    await plane?.stop();
  });

  let first: string[] = [];

  it("read only what changed, and keep one snapshot as the base", async () => {
    for (const { name } of volumes) await scribble(name, 2);
    first = digests();
    assert.equal((await backUp("first"))?.phase, "Completed");
    await scribble("data", 1);
    assert.equal((await backUp("second"))?.readBytes, 2 ** 20);
    const versions = () => machine.host.folders.list("/srv/tank/vm-100-root/versions");
    await until("the older snapshot to go", async () => (await versions()).length === 1);
  });

  it("are restored only by somebody who may create Guests", async () => {
    const kubectl = (...words: string[]) => plane.kubectl([...words, "-n", namespace]);
    await kubectl("create", "role", "restorer", "--verb=create", "--resource=restores.quorate.dev");
    await kubectl("create", "rolebinding", "restorer", "--role=restorer", "--user=restorer");
    const restore = { kind: "Restore", metadata: { name: "other" }, spec: { backupName: "first" } };
    await until("the role", () => kubectl("auth", "can-i", "create", "restores.quorate.dev", "--as=restorer"));
    await assert.rejects(createAs("restorer", restore), /needs the right to create Guests/);
    const controllers = `system:serviceaccount:${RELEASE_NAMESPACE}:quorate-controllers`;
    const metadata = { name: "other", annotations: { "quorate.dev/restore": "uid" } };
    const guest = { kind: "Guest", metadata, spec: { ...guestSpec, source: { backup: { storeName: "vault" } } } };
    for (const other of [
      { metadata: { name: "other" } },
      { spec: guestSpec },
      { spec: { ...guest.spec, runStrategy: "Always" } },
    ])
      await assert.rejects(createAs(controllers, { ...guest, ...other }), /the stopped guests of Restores/);
    await createAs(controllers, guest);
  });

  it("give one volume to a guest, and leave its spec as it was if that fails", async () => {
    const before = digests();
    const attach = (...flags: string[]) => plugin("restore", "first", "--attach-to", "web", ...flags);
    assert.match(await attach("--volume", "data"), /"restored-data" is filled from Backup "first".*\n.*next start/);
    assert.deepEqual([digestOf(machine.host, diskOf("restored-data")), digests()], [first[1], before]);
    await assert.rejects(attach("--volume", "home"), /was not added: .*no volume "home"; choose one of root, data/);
    assert.deepEqual(await volumeNames("web"), ["root", "data", "restored-data"]);
    await detach("web", 2, "vm-100-restored");
  });

  if (!LONG) return;

  it("are attached from a snapshot too, and only as an additional volume", async () => {
    await quorate("snapshot", "create", "web", "daily");
    const wanted = digests()[0];
    await scribble("root", 1);
    const attach = (...flags: string[]) => quorate("snapshot", "restore", "daily", "--attach-to", "web", ...flags);
    await assert.rejects(attach(), /choose a volume of GuestSnapshot "daily" with --volume: root, data/);
    await attach("--volume", "root", "--volume-name", "old", "--storage", "plain");
    assert.equal(digestOf(machine.host, "/srv/plain/vm-100-old/disk.raw"), wanted);
    const value = { ...volumes[0], name: "boot", source: { snapshotName: "daily", volumeName: "root" } };
    for (const [patch, refusal] of [
      [{ op: "add", path: "/spec/volumes/0", value }, /put it after the first volume/],
      [{ op: "add", path: "/spec/volumes/2/bootOrder", value: 1 }, /has no image, bootOrder/],
      [{ op: "add", path: "/spec/volumes/2/source/volumeName", value: "data" }, /source of a volume cannot change/],
    ] as const)
      await assert.rejects(patchGuest("web", patch), refusal);
    await detach("web", 2, "vm-100-old");
  });

  it("get their objects back from the store", async () => {
    await until("the guest without a policy", async () =>
      findCondition(await store(), "GuestsCovered")?.message.includes('selects "web"'),
    );
    const policy = { guestSelector: {}, storeName: "vault", schedule: "*/1", retention: { last: 1 } };
    await applyAll(plane, namespace, [{ kind: "BackupPolicy", metadata: { name: "often" }, spec: policy }]);
    await plane.kubectl(["delete", "backup", "first", "-n", namespace]);
    assert.match(await plugin("list", "--refresh"), /first +web +vault .*Completed/);
  });

  it("are restored in place, and keep partly restored disks locked until a restore succeeds", async () => {
    const obstacle = join(diskOf("data"), "../.disk.raw.partial");
    await sh(`mkdir ${obstacle}`);
    await assert.rejects(plugin("restore", "first", "--in-place"), /Failed/);
    assert.deepEqual(
      (await readJournal(machine.host, 100))?.volumes,
      volumes.map(({ name }) => ({ volume: name })),
    );
    await sh(`rm -r ${obstacle}`);
    await plugin("restore", "first", "--in-place");
    assert.deepEqual([digests(), await readJournal(machine.host, 100)], [first, undefined]);
  });

  it("are not restored again when a backup of etcd brings the Restore back", async () => {
    await scribble("data", 1);
    const later = digests();
    const last = async () => (await admin.list(RESTORES, { namespace })).items.at(-1);
    await setStatus((await last())?.metadata.name ?? "", { phase: "Running" }, "restore");
    await until("its answer", async () => (await last())?.status?.phase === "Completed");
    assert.deepEqual(digests(), later);
  });

  it("are restored as a new guest on another kind of storage, with rate and remaining time", async () => {
    await assert.rejects(plugin("restore", "first"), /exists/);
    await sh("echo --limit-download=700 >/run/limit");
    const restored = runPlugin("restore", "first", "--as", "twin", "--storage", "plain");
    await Promise.race([restored, until("the Guest", () => admin.get(GUESTS, { namespace, name: "twin" }))]);
    await setStatus("twin", { nodeName: node, vmid: 101 });
    assert.match((await restored).stderr, /Running: .* MiB.*\/s.*left/);
    await sh("rm /run/limit");
    assert.deepEqual(
      volumes.map(({ name }) => digestOf(machine.host, `/srv/plain/vm-101-${name}/disk.raw`)),
      first,
    );
  });

  it("are made by schedule, verified, and discarded", async () => {
    await plugin("discard", "second");
    const isScheduled = async () =>
      (await backups()).filter(({ spec, status }) => spec.policyName && status?.phase === "Completed");
    await until(
      "backups of both guests",
      async () => new Set((await isScheduled()).map(({ spec }) => spec.guestName)).size === 2,
    );
    await until("the removal", async () => (await backups()).every(({ metadata }) => metadata.name !== "second"));
    assert.equal(findCondition(await store(), "GuestsCovered")?.status, "True");
    assert.match(await plugin("verify", "vault"), /verification requested/);
    await until("a verification", async () => findCondition(await store(), "Verified")?.status === "True");
  });

  it("wait while the guest moves, and then depend on its new node", async () => {
    await plane.kubectl(["delete", "backuppolicy", "often", "-n", namespace]);
    const cutover = await locks.acquire("web", { operation: "MigrationCutover" });
    await assert.rejects(plugin("create", "web", "--timeout=3s"), /timed out after 3s .*\nThe operation continues/);
    const waiting = async () => (await backups()).find(({ metadata }) => /^web-\d/.test(metadata.name));
    await until("its turn", async () => (await waiting())?.status?.phase === "Snapshotting");
    await setStatus("web", { nodeName: "n2" });
    await until("its end", async () => (await waiting())?.status?.phase === "Failed");
    assert.match(findCondition(await waiting(), "Ready")?.message ?? "", /n2, the node of Guest "web", is lost/);
    await setStatus("web", { nodeName: node });
    cutover.release();
  });

  it("have the files of a container, which come back in place and as a new guest", async () => {
    const { host } = machine;
    const held = ["root", "data"].map((name) => ({ name, storageName: "tank", size: "16Mi" }));
    const spec = {
      resources: guestSpec.resources,
      container: {},
      volumes: [held[0], { ...held[1], mountPath: "/srv" }],
    };
    await applyAll(plane, namespace, [{ kind: "Guest", metadata: { name: "box" }, spec }]);
    const guest = (await admin.get(GUESTS, { namespace, name: "box" }))?.metadata.uid ?? "";
    const options = { sizeBytes: 2 ** 24, image: await makeArchive(host), guest, fileSystem: UNPRIVILEGED };
    const storage = openStorage(host, { ...STORAGES.Btrfs, path: "/srv/tank" });
    for (const { name: volume } of held) await storage.ensureVolume({ vmid: 200, volume }, options);
    await setStatus("box", { nodeName: node, lastNodeName: node, vmid: 200, volumes: held });
    const listings = (vmid: number) =>
      Promise.all(held.map(({ name }) => listing(host, `/srv/tank/vm-${vmid}-${name}/live`)));
    await sh("rm -r /srv/tank/vm-200-data/live/bin");
    const wanted = await listings(200);
    await plugin("create", "box", "--store", "vault");
    const name = (await backups()).find(({ spec }) => spec.guestName === "box")?.metadata.name ?? "";

    await sh("cd /srv/tank; rm -r vm-200-root/live/srv; touch vm-200-data/live/later");
    await plugin("restore", name, "--in-place");
    assert.deepEqual(await listings(200), wanted);

    const restored = plugin("restore", name, "--as", "crate");
    await Promise.race([restored, until("the Guest", () => admin.get(GUESTS, { namespace, name: "crate" }))]);
    await setStatus("crate", { nodeName: node, vmid: 201 });
    await restored;
    assert.deepEqual(await listings(201), wanted);

    // Without its guest, only the store knows the kind and the size of a volume.
    await plane.kubectl(["delete", "guest", "box", "-n", namespace]);
    const attach = (guest: string) => plugin("restore", name, "--volume", "root", "--attach-to", guest);
    await assert.rejects(attach("web"), /was not added: .*attach it to a container/);
    assert.match(await attach("crate"), /as \/mnt\/restored-root/);
    assert.deepEqual(await listing(host, "/srv/tank/vm-201-restored-root/live"), wanted[0]);
    assert.equal((await admin.get(GUESTS, { namespace, name: "crate" }))?.spec.volumes?.[2]?.size, "16Mi");
  });

  it("are made, restored and discarded by the commands of the manual", async () => {
    const path = [dirname(plane.binaries.kubectl ?? ""), join(import.meta.dirname, "../../bin")];
    const reader = { kubeconfig: plane.kubeconfig, path, folder: import.meta.dirname };
    const [create = assert.fail(), restore = assert.fail()] = blocksOf("how-to/backups.md").filter(
      ({ language }) => language === "sh",
    );
    const listed = await type({ ...create, text: create.text.replaceAll("web1", "web") }, reader);
    const [, name = assert.fail(listed)] = /^(web-\d+-\d+) +web +vault .*Completed/m.exec(listed) ?? [];
    const restored = type({ ...restore, text: restore.text.replaceAll("web1-20260131-020000", name) }, reader);
    await Promise.race([restored, until("the Guest", () => admin.get(GUESTS, { namespace, name: "web1-copy" }))]);
    await setStatus("web1-copy", { nodeName: node, vmid: 102 });
    await restored;
    assert.equal(digestOf(machine.host, "/srv/tank/vm-102-root/live/disk.raw"), digests()[0]);
    await until("the removal", async () => (await backups()).every(({ metadata }) => metadata.name !== name));
  });

  it("fail when the repository is gone, and no empty one takes its place", async () => {
    await sh("mv /run/store /run/away");
    assert.equal(findCondition({ status: await backUp("third") }, "Ready")?.reason, "StoreMissing");
    await until("the store to say so", async () => findCondition(await store(), "Ready")?.reason === "StoreMissing");
  });
});
