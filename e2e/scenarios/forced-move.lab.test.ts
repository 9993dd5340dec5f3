import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { sceneOf } from "./scene.ts";

const skip = whyNoLab() ?? false;
const JOB = "web1.n2";

async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  await installed.applyExamples((object) => {
    if (object.kind === "ReplicationJob")
      return object.metadata.name === JOB ? { ...object, spec: { ...object.spec, schedule: "yearly" } } : undefined;
    return object.kind === "Guest" ? { ...object, spec: { ...object.spec, onBoot: true } } : object;
  });
  await installed.untilRunning("web1", 300_000, "n1");
  // HA has only started it. It runs on.
  await installed.kubectl(["delete", "haresource", "web1"]);
  return installed;
}

describe("a guest without HA whose host dies", { skip }, () => {
  const scene = sceneOf("forced-move", install);

  it("is stopped, started and restarted on demand before, and leaves a host in maintenance and returns", async () => {
    const { installed, watch } = scene();
    const field = (path: string) => installed.kubectl(["get", "guest", "web1", "-o", `jsonpath={.status.${path}}`]);
    const until = (what: string, isSo: () => Promise<boolean>) => waitFor(isSo, 180_000, what);
    const runsOn = (node: string, notSince: string) =>
      until(`a new run on ${node}`, async () => {
        const isNew = (await field("startTime")) !== notSince && (await field("lastNodeName")) === node;
        return isNew && (await field("state")) === "Running";
      });
    const after = async (node: string, ...command: string[]) => {
      const before = await field("startTime");
      await installed.plugin(...command);
      await runsOn(node, before);
    };
    await installed.plugin("stop", "web1");
    await until("the stop", async () => (await field("state")) === "Stopped");
    await after("n1", "start", "web1");
    await after("n1", "restart", "web1");
    await after("n2", "maintenance", "n1", "on");
    await after("n1", "maintenance", "n1", "off");
    assert.equal(watch.most, 1);
  });

  it("is started from its copy by hand; its host returns, does not start it, and keeps the old disk", async (t) => {
    const { lab, installed, watch } = scene();
    const [home, target] = [lab.host("n1"), lab.host("n2")];
    const force = (age: string) => installed.plugin("migrate", "web1", "n2", "--accept-data-age", age, "--watch");
    await installed.inGuest(home, "web1", "echo copied >/data/note; sync", 180_000);
    await installed.replicate(JOB);
    await installed.inGuest(home, "web1", "echo later >/data/note; sync");
    await home.powerOff();
    // Longer than any fence by time takes.
    await systemClock.sleep(40_000);
    await assert.rejects(force("10s"), /DataTooOld/);

    const moved = force("1h");
    const waits = async () => (await installed.kubectl(["get", "migrations"])).includes("SourceNotProvenOff");
    await waitFor(waits, 60_000, "the Migration to wait for a person");
    await installed.plugin("confirm-off", "n1", "--yes");
    t.diagnostic(await moved);
    assert.match(await moved, /web1 migrated to n2 in .*; its data were \w+ old/);
    assert.match(await installed.inGuest(target, "web1", "cat /data/note", 180_000), /copied/);

    await installed.patch("replicationjob", JOB, { schedule: "*/1" });
    await home.powerOn();
    const copiedBack = async () => {
      const { status } = await installed.job(JOB);
      return status?.copies?.some(({ nodeName }) => nodeName === "n1") === true && status;
    };
    assert.equal((await waitFor(copiedBack, 300_000, "the job to copy to n1")).lastRun?.full, false);
    await installed.untilRecoveryPoints("n1", 1);
    await installed.untilRunning("web1", 10_000, "n2");
    assert.equal(watch.most, 1);
  });
});
