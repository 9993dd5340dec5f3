/** A release with a synchronous job, upgraded to this checkout while SQLite commits, and then a failover. */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { findCondition, type HAResource, IN_SYNC } from "../../crds/index.ts";
import { whyNoLab, writeSqliteGuest } from "../lab/index.ts";
import { STORAGES } from "../scenarios/lab-volume.ts";
import { RecordClient } from "../scenarios/live-clients.ts";
import { PATIENCE_MS, startLiveGuest } from "../scenarios/live-guest.ts";
import { sceneOf } from "../scenarios/scene.ts";
import { explainFailures, until } from "../scenarios/web1.ts";
import { installRelease, LATEST, upgradeToCheckout } from "./release.ts";

const [GUEST, JOB] = ["db1", "db1.n2"];

describe(`a synchronous job in an upgrade from ${LATEST}`, { skip: whyNoLab() ?? false }, () => {
  let address: string;
  let client: RecordClient;
  const scene = sceneOf("upgrade-sync", async (lab) => {
    for (const host of lab.hosts) await writeSqliteGuest(host.diskPath("/var/lib/quorate/images/sqlite.raw"));
    const installed = await installRelease(lab, LATEST);
    await installed.applyCluster({ storages: STORAGES });
    await installed.untilQuorate(PATIENCE_MS);
    const machine = { image: "sqlite" };
    address = await startLiveGuest(installed, { name: GUEST, storageName: "trees", copies: ["n2"], machine });
    ({ client } = await RecordClient.connect(lab, address));
    await installed.patch("replicationjob", JOB, { mode: "Synchronous" });
    return installed;
  });
  explainFailures(() => scene().installed, "guests,haresources,replicationjobs,diskinventories");
  after(() => client?.[Symbol.dispose]());

  async function untilInSync() {
    const { lab, installed } = scene();
    const isInSync = async () => findCondition((await installed.jobs())[0], IN_SYNC)?.status === "True";
    await until("the job to be in sync", isInSync, PATIENCE_MS);
    await client.writesOn();
    const { id, state } = (await installed.guest(GUEST)).status?.synchronous ?? {};
    return { id, state, process: await lab.host("n1").output("pgrep", ["-f", `guest=lab.${GUEST}`]) };
  }

  it("keeps its session and its process", async () => {
    const before = await untilInSync();
    const installed = await upgradeToCheckout(scene().lab);
    // A run needs both agents. Its snapshot must not displace the clones.
    await until("a run", () => installed.replicate(JOB, PATIENCE_MS).then(() => true), PATIENCE_MS);
    assert.deepEqual(await untilInSync(), { ...before, state: "InSync" });
  });

  it("fails over to the release's clones without a loss", async (t) => {
    const { lab, installed, watch } = scene();
    await client.writesOn();
    await lab.host("n1").powerOff();
    await installed.untilRunning(GUEST, PATIENCE_MS, "n2");
    using before = client;
    const connected = await RecordClient.connect(lab, address);
    client = connected.client;
    t.diagnostic(`acknowledged: ${before.acknowledged}; found: ${connected.found.last}`);
    assert.ok(Math.min(...connected.found.last) >= before.acknowledged);
    const { status } = await installed.get<HAResource>("haresource", GUEST);
    assert.deepEqual([status?.lastFailover?.lossless, watch.most], [true, 1]);
  });
});
