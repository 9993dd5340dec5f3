import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { findCondition, type HAResource, IN_SYNC } from "../../crds/index.ts";
import { type LabHost, whyNoLab } from "../../lab/index.ts";
import { NAMESPACE } from "../../lab/installed/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { RecordClient } from "./live-clients.ts";
import { beginMove, installLiveCluster, PATIENCE_MS, startLiveGuest, untilMoveEnds } from "./live-guest.ts";
import { sceneOf } from "./scene.ts";
import { explainFailures, until } from "./web1.ts";

const ROUNDS = Number(process.env.QUORATE_ROUNDS ?? 20);
const [GUEST, JOB] = ["db1", "db1.n2"];
const EXPORT = `quorate-export-${NAMESPACE}.${GUEST}.service`;
const BALLAST = "/srv/btrfs/ballast";
const FILL = `for size in 1G 64M 1M; do while fallocate -l $size $(mktemp ${BALLAST}.XXXXXX); do :; done; done
cat /dev/zero >${BALLAST}; sync`;

type Change = (target: LabHost) => Promise<unknown>;
const FAULTS: Record<string, readonly [strike: Change, mend: Change]> = {
  killed: [(host) => host.kill(EXPORT), async () => {}],
  // The next session ends the frozen export.
  frozen: [(host) => host.freeze(EXPORT), async () => {}],
  "cut off": [(host) => host.cut(), (host) => host.heal()],
  full: [(host) => host.run("sh", ["-c", FILL]), (host) => host.run("sh", ["-c", `rm ${BALLAST}*; sync`])],
};

describe("synchronous replication", { skip: whyNoLab() ?? false }, () => {
  let address: string;
  let client: RecordClient;
  const scene = sceneOf("synchronous", async (lab) => {
    const installed = await installLiveCluster(lab);
    address = await startLiveGuest(installed, { name: GUEST, storageName: "trees", copies: ["n2"] });
    ({ client } = await RecordClient.connect(lab, address));
    await installed.patch("replicationjob", JOB, { mode: "Synchronous" });
    return installed;
  });
  explainFailures(() => scene().installed, "guests,haresources,replicationjobs,diskinventories");
  after(() => client?.[Symbol.dispose]());

  const record = async () => (await scene().installed.guest(GUEST)).status?.synchronous;
  const lastFailover = async () => (await scene().installed.get<HAResource>("haresource", GUEST)).status?.lastFailover;

  async function untilInSync(former?: string) {
    const { lab, installed } = scene();
    const isInSync = async () => {
      const { synchronous, nodeName } = (await installed.guest(GUEST)).status ?? {};
      const isNew =
        synchronous?.state === "InSync" && synchronous.id !== former && synchronous.sourceNodeName === nodeName;
      return isNew && findCondition((await installed.jobs())[0], IN_SYNC)?.status === "True";
    };
    await until("the job to be in sync", isInSync, PATIENCE_MS);
    await client.writesOn();
    const { id, sourceNodeName = "", targetNodeName = "" } = (await record()) ?? {};
    return { id, source: lab.host(sourceNodeName), target: lab.host(targetNodeName) };
  }

  /** Waits for the failover from a host that is off. @returns how many acknowledged records are missing */
  async function recoveryFrom(source: LabHost) {
    const hasStarted = async () => {
      const { sourceNodeName, startTime } = (await lastFailover()) ?? {};
      return (
        sourceNodeName === source.name &&
        startTime !== undefined &&
        (await scene().installed.guest(GUEST)).status?.nodeName !== source.name
      );
    };
    await until("the failover", hasStarted, PATIENCE_MS);
    using before = client;
    const connected = await RecordClient.connect(scene().lab, address);
    client = connected.client;
    const missing = Math.max(0, before.acknowledged - Math.min(...connected.found.last));
    console.log(`    ${missing} of ${before.acknowledged} acknowledged records are missing`);
    return { missing, lossless: (await lastFailover())?.lossless === true };
  }

  for (let round = 1; round <= ROUNDS; round++)
    it(`loses no acknowledged record in power cut ${round}`, async () => {
      const { source } = await untilInSync();
      await clock.sleep(Math.random() * 5_000);
      await source.powerOff();
      assert.deepEqual(await recoveryFrom(source), { missing: 0, lossless: true });
    });

  it("keeps its session while both agents restart", async () => {
    const { id, source, target } = await untilInSync();
    for (const host of [source, target]) await host.kill("/quorate.mjs agent/");
    await client.writesOn();
    // A run needs both agents.
    await until(
      "a run",
      () =>
        scene()
          .installed.replicate(JOB, PATIENCE_MS)
          .then(() => true),
      PATIENCE_MS,
    );
    assert.equal((await untilInSync()).id, id);
  });

  it("joins again after a live migration", async () => {
    const { installed } = scene();
    const { id, target } = await untilInSync();
    const ended = await untilMoveEnds(
      installed,
      await beginMove(installed, { guestName: GUEST, targetNodeName: target.name }),
    );
    assert.equal(ended.status?.state, "Succeeded", findCondition(ended, "Succeeded")?.message);
    assert.equal((await untilInSync(id)).source, target);
  });

  it("with Pause, acknowledges nothing until a new session is in sync", async () => {
    await scene().installed.patch("replicationjob", JOB, { onTargetFailure: "Pause" });
    try {
      const { id, target } = await untilInSync();
      await target.kill(EXPORT);
      await client.writesOn();
      const found = await record();
      assert.ok(found?.state === "InSync" && found.id !== id, JSON.stringify(found));
    } finally {
      await scene().installed.patch("replicationjob", JOB, { onTargetFailure: "Continue" });
    }
  });

  for (const [name, [strike, mend]] of Object.entries(FAULTS))
    it(`continues when the target is ${name}, and makes no false claim when the source dies too`, async () => {
      const { id, source, target } = await untilInSync();
      await strike(target);
      const struckAt = clock.elapsedMs();
      await client.writesOn();
      console.log(`    ${name}: the guest wrote again after ${clock.elapsedMs() - struckAt} ms`);
      await until("the end of the session", () => record().then((now) => now?.state !== "InSync" || now.id !== id));
      await client.writesOn();
      await source.powerOff();
      await mend(target);
      const { missing, lossless } = await recoveryFrom(source);
      assert.ok(missing === 0 || !lossless);
    });
});
