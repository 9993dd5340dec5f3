import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { withStaging } from "../../hack/image/index.ts";
import { writeAgentPackage } from "../../hack/packaging/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, type LabHost, labUp, waitFor, whyNoLab } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { atConsole } from "./serial-console.ts";
import { hostOf, installSharedGuest, processOf, SHARED } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { ProcessWatch, witnessOf } from "./twice.ts";

/**
 * A host that is no Kubernetes node, prepared as docs/getting-started/install.md says ("A host outside Kubernetes"):
 * the same agent as a systemd unit, in the same cluster as hosts whose agents are pods.
 */
const LAB = "systemd-host";
const NODE = "n3";

describe("an agent as a systemd unit", { skip: whyNoLab() ?? false }, () => {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;
  let host: LabHost;

  before(async () => {
    lab = await labUp({ hosts: 3, name: LAB, onReset: { reboot: false, delaySeconds: 0 } });
    installed = await installSharedGuest(lab);
    watch = new ProcessWatch(lab);
    host = lab.host(NODE);
  });

  after(async () => {
    watch?.stop();
    await lab?.down();
  });

  it("runs on a host that is taken out of Kubernetes, and reports as such", async () => {
    await host.run("systemctl", ["disable", "--now", "kubelet.service"]);
    await lab.kubectl(["delete", "node", NODE]);
    for (const part of ["agent", "controllers"]) await host.kill(`/quorate.mjs ${part}/`).catch(() => undefined);
    await host.run("systemctl", ["disable", "--now", "containerd.service"]);
    await withStaging(async (folder) => {
      const copy = (from: string, to: string) => host.run("dd", [`of=${to}`], { inputFile: from, timeoutMs: 120_000 });
      await copy(await writeAgentPackage(folder), "/root/agent.deb");
      await copy(await agentKubeconfig(lab, folder), "/root/kubeconfig");
    });
    await host.run("dpkg", ["--install", "/root/agent.deb"], { timeoutMs: 300_000 });
    await host.run("install", ["-D", "-m", "0600", "/root/kubeconfig", "/etc/quorate/kubeconfig"]);
    await host.run("systemctl", ["enable", "--now", "quorate-agent.service"]);
    await waitFor(
      async () => {
        const { status } = await installed.node(NODE);
        return (
          status?.agent?.mode === "SystemdUnit" &&
          status.conditions?.some((each) => each.type === "AgentReady" && each.status === "True")
        );
      },
      60_000,
      `${NODE} to report an agent of mode SystemdUnit`,
    );
  });

  it("runs a guest that is moved there; it runs on when the agent is stopped and started", async () => {
    await installed.migrate("web1", NODE);
    await waitFor(async () => (await hostOf(installed)).name === NODE, 60_000, `web1 to be moved to ${NODE}`);
    await installed.untilRunning("web1", 60_000, NODE);
    const pid = await processOf(host);
    await host.run("systemctl", ["stop", "quorate-agent.service"]);
    // Longer than the watchdog's time-out: corosync and the keeper are not the agent's.
    await systemClock.sleep(20_000);
    assert.equal(host.isOn(), true);
    await host.run("systemctl", ["start", "quorate-agent.service"]);
    await systemClock.sleep(5_000);
    assert.equal(await processOf(host), pid, "the guest was started anew");
    assert.equal((await host.watchdog()).armed, true);
  });

  it("gives its guest a console and a log, through the API server", async () => {
    await atConsole(installed, "web1", [["echo $((6 * 7))-typed", /42-typed/]]);
    assert.match(await installed.plugin("logs", "web1"), /42-typed/);
  });

  it("is fenced and its guest recovered as that of any host", async () => {
    const timeline = new Timeline("systemd host cut");
    await host.cut();
    await waitFor(() => !host.isOn(), 40_000, `${NODE} to be reset by its watchdog`);
    timeline.mark(`${NODE} reset`);
    await untilRecovered(installed, host, timeline);
    timeline.record();
  });

  it("never ran the guest twice", () => {
    assert.equal(watch.most, 1);
    assert.equal(witnessOf(lab, SHARED).twice, undefined);
  });
});

/** What docs/getting-started/install.md does on the workstation of an administrator. @returns the path of the file */
async function agentKubeconfig(lab: Lab, folder: string): Promise<string> {
  // As seen from the hosts: the administrator's own kubeconfig leads through this machine's loopback.
  const server = /server: (\S+)/.exec(readFileSync(lab.controlPlane.kubeconfig, "utf8"))?.[1] ?? "";
  const args = ["host-config", NODE, "-n", "lab", "--server", server, "--kubeconfig", lab.kubeconfig];
  await execa(join(import.meta.dirname, "../../bin/kubectl-quorate"), args, { cwd: folder });
  return join(folder, `${NODE}.kubeconfig`);
}
