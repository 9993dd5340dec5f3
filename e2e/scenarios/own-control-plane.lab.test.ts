import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Lab, type LabHost, waitFor, whyNoLab } from "../../lab/index.ts";
import { neverTwo } from "./membership.ts";
import { sceneOf } from "./scene.ts";
import { hostOf, installSharedGuest, processOf, untilOnline } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";

const skip = whyNoLab() ?? false;
const SLOWLY = { intervalMs: 1_000 };
const PKI = "/etc/kubernetes/pki/etcd";

describe("a control plane on the hosts, set up by kubeadm", { skip }, () => {
  const scene = sceneOf("own-plane", installSharedGuest, { hosts: 3, controlPlane: "hosts" });

  async function untilHealthy(): Promise<void> {
    const { lab, installed } = scene();
    for (const host of lab.hosts) {
      const isReady = () => host.run("curl", ["--fail", "--silent", "--insecure", "https://127.0.0.1:6443/readyz"]);
      await waitFor(isReady, 300_000, `the API server of ${host.name}`, SLOWLY);
      await untilOnline(installed, host, 300_000);
    }
    const rollout = ["rollout", "status", "-n", "quorate-system", "deployment/quorate-controllers"];
    await lab.kubectl(rollout, { timeoutMs: 300_000 });
  }

  it("check and the Cluster report it", async () => {
    const { installed } = scene();
    await installed.untilCondition("ControlPlaneRedundant", 60_000);
    assert.match(await installed.plugin("check"), /OK +control plane +.* runs on n1, n2, n3/);
  });

  it("the host with the etcd leader and the leading controller loses power: its guest fails over", async () => {
    const { lab, installed } = scene();
    await untilHealthy();
    const host = await leadingController(lab);
    if ((await hostOf(installed)) !== host) await installed.migrate("web1", host.name);
    await installed.untilRunning("web1", 120_000, host.name);
    await waitFor(() => leadsEtcd(lab, host), 60_000, `${host.name} to lead etcd`, SLOWLY);
    assert.equal(await leadingController(lab), host);
    // Without the cut, the machine's kernel would close the connections of the killed processes.
    await host.cut();
    const timeline = new Timeline("the host with the etcd leader and the leading controller loses power");
    await host.powerOff();
    await untilRecovered(installed, host, timeline, 180_000);
    timeline.record();
    await installed.untilCondition("ControlPlaneRedundant=False", 60_000);
    neverTwo(scene());
    assert.deepEqual(resets(lab), []);
  });

  it("all hosts lose power: Kubernetes, the cluster and the guest return without a command", async () => {
    const { lab, installed } = scene();
    await untilHealthy();
    const host = await hostOf(installed);
    await Promise.all(lab.hosts.map((each) => each.powerOff()));
    const timeline = new Timeline("power is back for hosts with their own control plane");
    await Promise.all(lab.hosts.map((each) => each.powerOn()));
    await waitFor(() => lab.kubectl(["get", "--raw=/readyz"]), 300_000, "an API server", SLOWLY);
    timeline.mark("API server ready");
    await waitFor(async () => (await processOf(host)) !== "", 300_000, `web1 to run on ${host.name}`, SLOWLY);
    timeline.mark("guest runs");
    await untilHealthy();
    await installed.untilRunning("web1", 60_000, host.name);
    timeline.record();
    neverTwo(scene());
    assert.deepEqual(resets(lab), []);
  });

  it("a rolling reboot ends with a healthy control plane", async () => {
    const { lab, installed } = scene();
    await untilHealthy();
    await installed.startPlugin(["reboot", "--all", "--timeout=4m"], { timeout: 600_000 });
    const { controlPlaneNodes = [] } = (await installed.cluster()).status ?? {};
    assert.equal(controlPlaneNodes.filter(({ ready }) => ready).length, 3);
    neverTwo(scene());
    assert.deepEqual(resets(lab), []);
  });
});

async function leadingController(lab: Lab): Promise<LabHost> {
  const field = (namespace: string, object: string, name: string) =>
    lab.kubectl(["get", "-n", namespace, object, `--output=jsonpath={.spec.${name}}`]);
  const [, pod] = (await field("kube-system", "lease/quorate-controllers", "holderIdentity")).split(/[/_]/);
  return lab.host(await field("quorate-system", `pod/${pod}`, "nodeName"));
}

/** If it does not, the leader is asked to hand over. */
async function leadsEtcd(lab: Lab, host: LabHost): Promise<boolean> {
  const { header, leader } = await askEtcd(host, "status", {});
  if (header.member_id === leader) return true;
  // Only the leader accepts this.
  await Promise.any(lab.hosts.map((each) => askEtcd(each, "transfer-leadership", { targetID: header.member_id })));
  return false;
}

async function askEtcd(host: LabHost, call: string, body: object) {
  const identity = ["--cacert", `${PKI}/ca.crt`, "--cert", `${PKI}/peer.crt`, "--key", `${PKI}/peer.key`];
  const request = ["--data", JSON.stringify(body), `https://127.0.0.1:2379/v3/maintenance/${call}`];
  const answer = await host.output("curl", ["--fail", "--silent", ...identity, ...request]);
  return JSON.parse(answer) as { header: { member_id: string }; leader: string };
}

/** The hosts that a watchdog has reset. */
function resets({ hosts }: Lab): string[] {
  return hosts.filter((host) => host.watchdogEvents().some(({ event }) => event === "expired")).map(({ name }) => name);
}
