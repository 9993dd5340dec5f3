import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Lab, labUp, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { Timeline, untilRecovered } from "./timeline.ts";

const skip = whyNoLab() ?? false;

/** A host that lost only the cluster's network sends what its guest wrote last, before the guest starts elsewhere. */
describe("a replicated guest of an isolated host", { skip }, () => {
  let lab: Lab;
  let installed: Installed;

  before(async () => {
    lab = await labUp({ hosts: 3, name: "last-words", onReset: { reboot: false, delaySeconds: 0 } });
    installed = await Installed.install(lab);
    await installed.applyExamples();
    await installed.untilQuorate(120_000);
    await installed.untilRunning("web1", 120_000, "n1");
  });

  after(() => lab?.down());

  it("runs elsewhere with all that it wrote, and no host resets", async () => {
    const from = lab.host("n1");
    await installed.replicate("web1.n3", 90_000);
    await installed.replicate("web1.n2", 90_000);
    await installed.inGuest(from, "web1", "echo last > /data/words && sync", 90_000);
    const timeline = new Timeline("cluster network cut, replicated guest");
    await from.cut({ traffic: "corosync" });
    const to = await untilRecovered(installed, from, timeline);
    timeline.record();
    assert.equal(await installed.inGuest(to, "web1", "cat /data/words", 90_000), "last");
    for (const host of lab.hosts) assert.equal(host.isOn(), true, `${host.name} was reset`);
  });
});
