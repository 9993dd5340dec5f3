import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Lab, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { LabVolume, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";
import { untilOnline } from "./shared-guest.ts";

const skip = whyNoLab() ?? false;
const { disk } = new LabVolume("trees", 100);
const UNIT = "/etc/systemd/system/notes.service";

async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  for (const host of lab.hosts) await host.run("tee", [UNIT], { input: "[Service]\nExecStart=sleep infinity\n" });
  await installed.applyCluster({ storages: STORAGES });
  const volumes = [{ name: "root", storageName: "trees", size: "16Mi" }];
  const metadata = { name: "web1" };
  await installed.apply(
    {
      kind: "Guest",
      metadata,
      spec: { vmid: 100, initialNodeName: "n1", service: { unit: "notes.service" }, volumes },
    },
    { kind: "HAResource", metadata, spec: { state: "Started", failback: "Never" } },
    {
      kind: "ReplicationJob",
      metadata: { name: "web1.n2" },
      spec: { guestName: "web1", targetNodeName: "n2", schedule: "*-02-29 00:00" },
    },
  );
  await installed.untilRunning("web1", 180_000, "n1");
  await installed.replicate("web1.n2");
  return installed;
}

describe("a host that reboots, and whose agent does not start", { skip }, () => {
  const scene = sceneOf("no-agent", install);

  it("refuses a start by hand, and its guest fails over with all its data", async () => {
    const { lab, installed } = scene();
    const [n1, n2] = [lab.host("n1"), lab.host("n2")];
    await n1.run("dd", [`of=${disk}`, "conv=notrunc,fsync"], { input: "the last note" });
    await n1.run("systemctl", ["disable", "kubelet"]);
    await n1.reboot(120_000);
    await assert.rejects(n1.run("systemctl", ["start", "notes"]), /Assertion failed/);

    await installed.untilRunning("web1", 600_000, "n2");
    assert.equal(await n2.output("head", ["-c", "13", disk]), "the last note");
    assert.equal((await installed.node("n1")).status?.fence?.lastFence?.by, "Released");
    console.log(await installed.plugin("why", "web1"));
  });

  it("takes the guest again when its agent is back", async () => {
    const { lab, installed } = scene();
    const n1 = lab.host("n1");
    await n1.run("systemctl", ["enable", "--now", "kubelet"]);
    await untilOnline(installed, n1);
    await waitFor(async () => (await n1.output("ls", [`${UNIT}.d`])) === "", 60_000, "the drop-in to go");
    await installed.migrate("web1", "n1");
    await installed.untilRunning("web1", 180_000, "n1");
    assert.equal(await n1.output("head", ["-c", "13", disk]), "the last note");
  });

  it("after a power loss on all hosts, stays a member, refuses a start by hand, and loses its guest", async () => {
    const { lab, installed } = scene();
    const [n1, n2] = [lab.host("n1"), lab.host("n2")];
    await n1.run("dd", [`of=${disk}`, "conv=notrunc,fsync"], { input: "a second note" });
    await installed.replicate("web1.n2");
    await n1.run("systemctl", ["disable", "kubelet"]);
    await n1.run("sync", []);
    await Promise.all(lab.hosts.map((host) => host.powerOff()));
    await Promise.all(lab.hosts.map((host) => host.powerOn()));
    await n1.waitUntilBooted(120_000);
    await assert.rejects(n1.run("systemctl", ["start", "notes"]), /Assertion failed/);

    await installed.untilRunning("web1", 600_000, "n2");
    assert.equal(await n2.output("head", ["-c", "13", disk]), "a second note");
    assert.equal((await installed.node("n1")).status?.fence?.lastFence?.by, "Rebooted");
    assert.match(await n2.output("corosync-quorumtool", ["-s"]), /Total votes:\s+3/);
    await installed.plugin("prove", "n1");
  });
});
