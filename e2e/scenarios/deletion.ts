import assert from "node:assert/strict";
import { before, it } from "node:test";
import { execa } from "execa";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, waitFor } from "../lab/index.ts";
import type { Installed, Manifest } from "../lab/installed/index.ts";
import type { Scene } from "./scene.ts";
import { condition } from "./shared-guest.ts";
import { applyThreeGuests, processesOf, ranTwice, THREE_GUESTS, untilStartedOn } from "./three-guests.ts";
import { Timeline } from "./timeline.ts";
import type { ProcessWatch } from "./twice.ts";

/** Longer than the watchdog timeout plus fencing, so any wrong reset or move would have happened. */
const AFTERMATH_MS = 45_000;

/**
 * A cluster's namespace is force-deleted, or its objects are restored with new uids. Hosts and guests must be
 * unaffected, and one confirmation must adopt them.
 */
export function deletionScenarios(scene: () => Scene): void {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;

  before(() => {
    ({ lab, installed, watch } = scene());
  });

  /** The node ids and vmids, which must survive the objects' recreation. */
  async function allocated() {
    const nodes = await Promise.all(
      lab.hosts.map(async ({ name }) => [name, (await installed.node(name)).status?.nodeId]),
    );
    const guests = await Promise.all(
      THREE_GUESTS.map(async (name) => [name, (await installed.guest(name)).status?.vmid]),
    );
    return Object.fromEntries([...nodes, ...guests]);
  }

  const quorate = async () =>
    (await lab.hosts[0]?.output("corosync-quorumtool", ["-s"]))?.includes("Quorate:          Yes");

  /** Waits for NotAdopted, checks that nothing has changed, and confirms the adoption. */
  async function adopt(): Promise<void> {
    const before = await processesOf(lab);
    const adopted = async () => (await installed.cluster()).status?.conditions?.find(({ type }) => type === "Adopted");
    await waitFor(async () => (await adopted())?.reason === "NotAdopted", 90_000, "what would be adopted");
    assert.deepEqual(await processesOf(lab), before, "something was changed without consent");
    await execa("bin/kubectl-quorate", ["adopt", "-n", "lab"], {
      env: { KUBECONFIG: lab.kubeconfig },
      timeout: 60_000,
    });
  }

  it("refuses to delete the namespace or the Cluster, and explains how to allow it", async () => {
    for (const what of [
      ["namespace", "lab"],
      ["cluster", "lab", "-n", "lab"],
    ])
      await assert.rejects(lab.kubectl(["delete", ...what, "--timeout=20s"]), /quorate\.dev\/allow-deletion/);
  });

  it("a forced deletion resets no host and keeps guests and copies; one confirmation adopts them again", async () => {
    const before = await processesOf(lab);
    const ids = await allocated();
    await installed.replicate("db1.n1");
    const copies = () => lab.host("n1").output("zfs", ["list", "-H", "-o", "name", "-r", "tank/guests"]);
    const copiesBefore = await copies();
    const timeline = new Timeline("namespace deleted by force");
    await lab.kubectl(["annotate", "namespace", "lab", "quorate.dev/allow-deletion=lab"]);
    await lab.kubectl(["delete", "namespace", "lab", "--timeout=150s"], { timeoutMs: 160_000 });
    timeline.mark("namespace is gone");
    await systemClock.sleep(AFTERMATH_MS);
    for (const host of lab.hosts) assert.equal(host.isOn(), true, `${host.name} was reset`);
    assert.deepEqual(await processesOf(lab), before);
    assert.equal(await copies(), copiesBefore, "a copy was destroyed");
    assert.ok(await quorate());

    timeline.mark("applied again");
    await lab.kubectl(["create", "namespace", "lab"]).catch(() => "");
    await applyThreeGuests(installed);
    const adopted = async () => (await installed.cluster()).status?.conditions?.find(({ type }) => type === "Adopted");
    await waitFor(async () => (await adopted())?.reason === "NotAdopted", 90_000, "what would be adopted");
    timeline.mark("proposed");
    assert.deepEqual(await processesOf(lab), before, "nothing is changed without consent");
    await execa("bin/kubectl-quorate", ["adopt", "-n", "lab"], {
      env: { KUBECONFIG: lab.kubeconfig },
      timeout: 60_000,
    });
    for (const guest of THREE_GUESTS) await untilStartedOn(installed, guest, before[guest].node);
    await waitFor(
      async () => condition((await installed.cluster()).status?.conditions, "Ready") === "True",
      90_000,
      "Ready",
    );
    timeline.mark("all is taken up");
    timeline.record();
    assert.deepEqual(await processesOf(lab), before, "a guest was ended, moved or started anew");
    assert.deepEqual(await allocated(), ids);
    assert.ok(await quorate());
    await installed.replicate("db1.n1");
    assert.equal(ranTwice(lab, watch), undefined);
  });

  it("objects restored with new uids from before a move adopt each guest where it runs", async () => {
    const kinds = "clusters,clusternodes,guests,haresources,replicationjobs.quorate.dev";
    const backup = JSON.parse(await installed.kubectl(["get", kinds, "-o", "json"])) as {
      items: (Manifest & { apiVersion: string })[];
    };
    const from = (await installed.resource("web1")).status?.nodeName;
    const to = lab.hosts.find(({ name }) => name !== from)?.name ?? "";
    const move = {
      metadata: { name: "after-the-backup", namespace: "lab" },
      spec: { guestName: "web1", targetNodeName: to },
    };
    await installed.kubectl(["create", "-f", "-"], {
      input: JSON.stringify({ apiVersion: "quorate.dev/v1alpha1", kind: "Migration", ...move }),
    });
    await untilStartedOn(installed, "web1", to);
    const before = await processesOf(lab);
    const ids = await allocated();
    const timeline = new Timeline("objects restored with new uids");
    await lab.kubectl(["annotate", "namespace", "lab", "quorate.dev/allow-deletion=lab", "--overwrite"]);
    await lab.kubectl(["delete", "namespace", "lab", "--timeout=150s"], { timeoutMs: 160_000 });
    await lab.kubectl(["create", "namespace", "lab"]);
    // Like backup tools, drop the status and the server-assigned metadata.
    const items = backup.items.map(({ apiVersion, kind, spec, metadata: { name, namespace, annotations } }) => ({
      apiVersion,
      kind,
      spec,
      metadata: { name, namespace, annotations },
    }));
    await lab.kubectl(["create", "-f", "-"], { input: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    await adopt();
    for (const guest of THREE_GUESTS) await untilStartedOn(installed, guest, before[guest].node);
    timeline.mark("all is taken up");
    timeline.record();
    for (const host of lab.hosts) assert.equal(host.isOn(), true, `${host.name} was reset`);
    assert.deepEqual(await processesOf(lab), before);
    assert.deepEqual(await allocated(), ids);
    assert.equal(ranTwice(lab, watch), undefined);
  });
}
