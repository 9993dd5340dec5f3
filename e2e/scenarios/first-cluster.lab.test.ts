/** The page from hosts to a failover, and then the life of what it has built. Each step builds on the previous one. */
import assert from "node:assert/strict";
import { copyFileSync, globSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { after, before, describe, it } from "node:test";
import { writeRelease } from "../../hack/packaging/index.ts";
import { follow } from "../docs/testing/page.ts";
import { ensureDebianGuest, findLab, type Lab, labUp, waitFor, whyNoLab } from "../lab/index.ts";
import { applyPlainClusters, Installed } from "../lab/installed/index.ts";
import { resets, SLOWLY, untilHealthy } from "./own-control-plane.ts";
import { Timeline } from "./timeline.ts";

/** The name that `quorate lab` uses when none is given, as in the page. */
const NAME = "lab";
const NOTES = "http://10.6.2.200/";
const STEP_MS = 600_000;
const skip = whyNoLab() ?? (findLab(NAME) === undefined ? false : `the lab "${NAME}" is in use`);

describe("three Debian 13 hosts with kubeadm, and a Debian that serves HTTP", { skip }, () => {
  /** Stands in for the checkout. */
  const folder = mkdtempSync(join(tmpdir(), "quorate-first-"));
  const dist = join(folder, "build/dist");
  let lab: Lab;
  let installed: Installed;
  let disk: string;

  before(async () => {
    symlinkSync(resolve(import.meta.dirname, "../../examples"), join(folder, "examples"));
    ({ disk } = await ensureDebianGuest(console.log));
    await writeRelease(dist, "", () => undefined);
    lab = await labUp({ hosts: 3, name: NAME, controlPlane: "hosts" });
    await applyPlainClusters(lab);
    for (const file of globSync(`${dist}/quorate-{host,image}*`))
      for (const host of lab.hosts) copyFileSync(file, host.diskPath(`/var/tmp/${basename(file)}`));
    installed = new Installed(lab, globSync(`${dist}/quorate-image*`).join());
  });
  after(async () => {
    await lab?.down();
    rmSync(folder, { recursive: true });
  });

  it("each command of the page works, and prints what it shows", async () => {
    const reader = { kubeconfig: lab.kubeconfig, path: lab.path, folder, lab: true } as const;
    const substitutes = { "kind: GuestImage": () => installed.offerImage("debian-13", disk) };
    assert.deepEqual(await follow("getting-started/first-cluster.md", reader, substitutes), []);
    await lab.host("n2").heal();
    await untilHealthy(installed);
    assert.deepEqual(resets(lab), ["n2"]);
  });

  it("all hosts lose power: the machine answers again without a command", async () => {
    await waitFor(() => lab.request(NOTES, "before the power cut"), STEP_MS, "the note to be written", SLOWLY);
    await Promise.all(lab.hosts.map((host) => host.powerOff()));
    const timeline = new Timeline("power is back for hosts with their own control plane and a Debian");
    await Promise.all(lab.hosts.map((host) => host.powerOn()));
    assert.equal(await installed.untilAnswer(NOTES, STEP_MS), "before the power cut");
    timeline.mark("first answer");
    timeline.record();
    await untilHealthy(installed);
  });

  it("all hosts reboot in turn: a machine that may only migrate live keeps its note, and no watchdog expires", async () => {
    await installed.patch("guest", "web1", { migrationPolicy: "LiveOnly" });
    await installed.startPlugin(["reboot", "--all", "--timeout=10m"], { timeout: 3 * STEP_MS });
    assert.equal(await installed.untilAnswer(NOTES, STEP_MS), "before the power cut");
    assert.deepEqual(resets(lab), ["n2"]);
  });
});
