/**
 * The objects are lost twice, under a running guest whose job is reversed, and a stopped guest that has disks on two
 * hosts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Backup } from "../../crds/index.ts";
import { whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { recoverDeletedNamespace, recoverFromStore } from "./recovery.ts";
import { sceneOf } from "./scene.ts";
import { explainFailures, stop, until } from "./web1.ts";

const GUESTS = { running: "tank", stopped: "trees" };
const UNIT = "[Service]\nExecStart=/bin/sleep infinity\n";

async function install(lab) {
  const installed = await Installed.install(lab);
  await installed.applyCluster({ storages: STORAGES });
  for (const host of lab.hosts)
    for (const name of Object.keys(GUESTS))
      await host.run("tee", [`/etc/systemd/system/${name}.service`], { input: UNIT });
  await lab.host("n3").run("mkdir", ["-p", "/var/backups/lab"]);
  await installed.kubectl(["create", "secret", "generic", "vault", "--from-literal=RESTIC_PASSWORD=correct horse"]);
  const guests = Object.entries(GUESTS).flatMap(([name, storageName]) => {
    const volumes = [{ name: "data", storageName, size: "4Mi" }];
    return [
      {
        kind: "Guest",
        metadata: { name },
        spec: { initialNodeName: "n1", service: { unit: `${name}.service` }, volumes },
      },
      { kind: "ReplicationJob", metadata: { name: `${name}.n3` }, spec: { guestName: name, targetNodeName: "n3" } },
    ];
  });
  const folder = { secretName: "vault", folder: { path: "/var/backups/lab" }, nodeNames: ["n3"] };
  await installed.apply(
    ...guests,
    { kind: "HAPolicy", metadata: { name: "all" }, spec: { guestSelector: {}, failback: "Never" } },
    { kind: "BackupStore", metadata: { name: "vault" }, spec: folder },
  );
  return installed;
}

describe("a cluster is recovered by the manual", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("recovery", install);
  const kinds = "clusters,guests,haresources,replicationjobs,backupstores,backuppolicies,backups";
  explainFailures(() => scene().installed, kinds);

  it("after some history", async () => {
    const { installed } = scene();
    for (const [name, target] of Object.entries({ running: "n3", stopped: "n2" })) {
      await installed.untilRunning(name, 240_000, "n1");
      await installed.replicate(`${name}.n3`);
      await installed.migrate(name, target);
      await installed.untilRunning(name, 120_000, target);
      await installed.replicate(`${name}.n3`);
    }
    await stop(installed, "stopped");
    await installed.kubectl(["label", "guest", "running", "backup=yes"]);
    const spec = { guestSelector: { matchLabels: { backup: "yes" } }, storeName: "vault", schedule: "*/1" };
    await installed.apply(
      { kind: "BackupPolicy", metadata: { name: "often" }, spec },
      { kind: "Backup", metadata: { name: "first" }, spec: { guestName: "running", storeName: "vault" } },
    );
    await until("a backup", async () => (await installed.get<Backup>("backup", "first")).status?.phase === "Completed");
  });

  it("from an export, after its namespace was deleted", () => recoverDeletedNamespace(scene().lab, scene().installed));

  it("from its store alone, after Kubernetes was lost", () => recoverFromStore(scene().lab, scene().installed));

  it("and the stopped guest starts from the disks of its last run", async () => {
    const { installed } = scene();
    await installed.plugin("start", "stopped");
    assert.equal(await installed.untilRunning("stopped", 90_000), "n2");
  });
});
