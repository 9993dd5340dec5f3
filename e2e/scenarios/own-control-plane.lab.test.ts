import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { neverTwo, undisturbed } from "./membership.ts";
import { concentrate, pullPlug, resets, SLOWLY, untilHealthy } from "./own-control-plane.ts";
import { saturated } from "./saturation.ts";
import { sceneOf } from "./scene.ts";
import { hostOf, installSharedGuest, processOf } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";

const skip = whyNoLab() ?? false;
const SATURATED_SECONDS = Number(process.env.QUORATE_SATURATED_SECONDS ?? sized(90, 600));
const LOSSES = { "loses power": pullPlug, "is cut off": (host: LabHost) => host.cut() };

describe("a control plane on the hosts, set up by kubeadm", { skip }, () => {
  const scene = sceneOf("own-plane", installSharedGuest, { hosts: 3, controlPlane: "hosts" });

  it("check and the Cluster report it", async () => {
    const { installed } = scene();
    await installed.untilCondition("ControlPlaneRedundant", 60_000);
    assert.match(await installed.plugin("check"), /OK +control plane +.* runs on n1, n2, n3/);
  });

  it(`guests saturate CPU, memory and disk for ${SATURATED_SECONDS} s: no host is fenced, and quorum holds`, async () => {
    const { lab, installed } = scene();
    await untilHealthy(installed);
    const host = await hostOf(installed);
    assert.match(await host.output("cat", [`/proc/${await processOf(host)}/cgroup`]), /\/quorate\.slice\//);
    assert.equal(await host.output("systemctl", ["show", "--value", "--property=CPUWeight", "quorate.slice"]), "50");
    const names = lab.hosts.map(({ name }) => name);
    await undisturbed(scene(), names, async () => {
      await saturated(lab, () => systemClock.sleep(SATURATED_SECONDS * 1000));
      await untilHealthy(installed);
    });
    assert.equal(await hostOf(installed), host);
  });

  for (const [loss, begin] of Object.entries(LOSSES))
    it(`the host with the etcd leader, the leading controller and the API server in use ${loss}: its guest fails over`, async () => {
      const { lab, installed } = scene();
      await untilHealthy(installed);
      const host = await concentrate(installed);
      const earlier = resets(lab);
      const timeline = new Timeline(`the host with the etcd leader and the leading controller ${loss}`);
      await begin(host);
      await untilRecovered(installed, host, timeline, 180_000);
      timeline.record();
      await installed.untilCondition("ControlPlaneRedundant=False", 60_000);
      neverTwo(scene());
      assert.deepEqual(resets(lab), begin === pullPlug ? earlier : [...earlier, host.name].sort());
    });

  it("all hosts lose power: Kubernetes, the cluster and the guest return without a command", async () => {
    const { lab, installed } = scene();
    await untilHealthy(installed);
    const earlier = resets(lab);
    const host = await hostOf(installed);
    await Promise.all(lab.hosts.map((each) => each.powerOff()));
    const timeline = new Timeline("power is back for hosts with their own control plane");
    await Promise.all(lab.hosts.map((each) => each.powerOn()));
    await waitFor(() => lab.kubectl(["get", "--raw=/readyz"]), 300_000, "an API server", SLOWLY);
    timeline.mark("API server ready");
    await waitFor(async () => (await processOf(host)) !== "", 300_000, `web1 to run on ${host.name}`, SLOWLY);
    timeline.mark("guest runs");
    await untilHealthy(installed);
    await installed.untilRunning("web1", 60_000, host.name);
    timeline.record();
    neverTwo(scene());
    assert.deepEqual(resets(lab), earlier);
  });

  it("a rolling reboot ends with a healthy control plane", async () => {
    const { lab, installed } = scene();
    await untilHealthy(installed);
    const earlier = resets(lab);
    await installed.startPlugin(["reboot", "--all", "--timeout=4m"], { timeout: 600_000 });
    const { controlPlaneNodes = [] } = (await installed.cluster()).status ?? {};
    assert.equal(controlPlaneNodes.filter(({ ready }) => ready).length, 3);
    neverTwo(scene());
    assert.deepEqual(resets(lab), earlier);
  });
});
