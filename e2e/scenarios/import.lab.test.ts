import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed, NAMESPACE } from "../lab/installed/index.ts";
import { startCorosync, untilVotes } from "./lab-corosync.ts";
import { quorumLosses } from "./membership.ts";
import { sceneOf } from "./scene.ts";

const skip = whyNoLab() ?? false;
const SLOWLY = { intervalMs: 2_000 };

describe("hosts whose corosync was set up by hand", { skip }, () => {
  const scene = sceneOf("import", (lab) => Installed.install(lab));
  const maxMessages = (host: LabHost) => host.output("corosync-cmapctl", ["-g", "runtime.config.totem.max_messages"]);

  it("are taken over without a restart, and keep their tuning", async () => {
    const { lab, installed } = scene();
    await startCorosync(lab);
    for (const host of lab.hosts) await untilVotes(host, 3);
    const poll = () =>
      Promise.all(
        lab.hosts.flatMap((host) => [host.output("pidof", ["corosync"]), quorumLosses(host), maxMessages(host)]),
      );
    const before = await poll();

    await lab.kubectl(["create", "namespace", NAMESPACE]);
    await lab.kubectl(["label", "node", "--all", `quorate.dev/cluster-namespace=${NAMESPACE}`]);
    await installed.addNodes(["n1"]);
    const input = await waitFor(() => installed.plugin("import"), 60_000, "a proposal", SLOWLY);
    await installed.kubectl(["apply", "-f", "-"], { input });
    const until = (what: string) =>
      installed.kubectl(["wait", "cluster/by-hand", `--for=${what}`, "--timeout=90s"], { timeoutMs: 100_000 });
    await until('jsonpath={.status.conditions[?(@.type=="Adopted")].reason}=NotAdopted');
    await installed.plugin("adopt");
    await until("condition=Ready");

    for (const host of lab.hosts) await host.run("grep", ["Written by Quorate", "/etc/corosync/corosync.conf"]);
    assert.deepEqual(await poll(), before);
  });

  it("drop their tuning on request", async () => {
    const { lab, installed } = scene();
    await installed.kubectl(["annotate", "cluster", "by-hand", "quorate.dev/corosync-tuning=no"]);
    for (const host of lab.hosts)
      await waitFor(async () => (await maxMessages(host)).endsWith("= 17"), 60_000, "corosync's own default", SLOWLY);
  });
});
