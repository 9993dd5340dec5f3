/** A release with guests and jobs, upgraded to this checkout by its chart, and then a failover. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Lab, type LabHost, labUp, whyNoLab } from "../lab/index.ts";
import type { Installed, Manifest } from "../lab/installed/index.ts";
import { ProcessWatch } from "../scenarios/twice.ts";
import { installRelease, LATEST, upgradeToCheckout } from "./release.ts";

const LAB = "upgrade";
const SLOW_MS = 240_000;

/**
 * What a guest's system names its disks and cards by: each PCI function with its model, the place of each disk, and
 * each card's MAC address.
 */
const HARDWARE = [
  "grep . /sys/bus/pci/devices/*/device",
  "for d in /sys/block/vd*; do echo $(readlink $d) $(cat $d/size); done",
  "grep . /sys/class/net/*/address",
].join("; ");

/** web1 of the examples, with a second disk and a card. */
function withDevices(object: Manifest): Manifest {
  if (object.kind !== "Guest") return object;
  const { machine, volumes } = object.spec as { machine: object; volumes: object[] };
  const spec = {
    ...object.spec,
    machine: { ...machine, networks: [{ name: "lan", bridge: "br0" }] },
    volumes: [...volumes, { name: "data", storageName: "tank", size: "16Mi" }],
  };
  return { ...object, spec };
}

describe(`an upgrade from ${LATEST}`, { skip: whyNoLab() ?? false }, () => {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;
  let released: { process: string; hardware: string[]; copies: string[] };

  const processOn = (host: LabHost) => host.output("pgrep", ["-f", "guest=lab.web1"]);
  const hardwareOn = async (host: LabHost) => (await installed.inGuest(host, "web1", HARDWARE, SLOW_MS)).split("\n");
  /** A dataset that was sent in full is a new one, with another GUID. */
  const copies = async () => {
    const root = `tank/guests/vm-${(await installed.guest()).status?.vmid}`;
    const guids = ["get", "-H", "-o", "name,value", "guid", `${root}-root`, `${root}-data`];
    return Promise.all(["n2", "n3"].map((name) => lab.host(name).output("zfs", guids)));
  };
  const replicate = async (job: string) => (await installed.replicate(job, SLOW_MS)).status?.lastRun?.full;

  before(async () => {
    lab = await labUp({ hosts: 3, name: LAB, onReset: { reboot: false, delaySeconds: 0 } });
    installed = await installRelease(lab, LATEST);
    await installed.applyExamples(withDevices);
    await installed.untilQuorate(SLOW_MS);
    await installed.untilRunning("web1", SLOW_MS, "n1");
    watch = new ProcessWatch(lab);
    const home = lab.host("n1");
    await installed.inGuest(home, "web1", "echo before > /data/note && sync", SLOW_MS);
    await replicate("web1.n3");
    await replicate("web1.n2");
    released = { process: await processOn(home), hardware: await hardwareOn(home), copies: await copies() };
  });

  after(async () => {
    watch?.stop();
    await lab?.down();
  });

  it("replaces controllers and agents; the guest keeps its process, and no host is reset", async () => {
    installed = await upgradeToCheckout(lab);
    assert.match(await installed.plugin("upgrade"), /^no stored object/);
    assert.equal(await processOn(lab.host("n1")), released.process);
    assert.deepEqual(
      lab.hosts.filter((host) => !host.isOn()),
      [],
    );
  });

  it("replicates only what has changed", async () => {
    await installed.inGuest(lab.host("n1"), "web1", "echo after >> /data/note && sync", SLOW_MS);
    assert.deepEqual([await replicate("web1.n3"), await replicate("web1.n2")], [false, false]);
    assert.deepEqual(await copies(), released.copies);
    assert.equal(await processOn(lab.host("n1")), released.process);
  });

  it("fails over with all its data, and each device where it was", async (t) => {
    await lab.host("n1").cut();
    await installed.untilRunning("web1", SLOW_MS, "n2");
    assert.equal(await installed.inGuest(lab.host("n2"), "web1", "cat /data/note", SLOW_MS), "before\nafter");
    const hardware = await hardwareOn(lab.host("n2"));
    t.diagnostic(`under ${LATEST}:\n${released.hardware.join("\n")}\nafter the failover:\n${hardware.join("\n")}`);
    assert.equal(released.hardware.filter((line) => line.includes("/block/vd")).length, 2);
    assert.deepEqual(
      released.hardware.filter((line) => !hardware.includes(line)),
      [],
    );
  });

  it("keeps replicating from the new host without a full send, and never ran twice", async () => {
    assert.equal(await replicate("web1.n3"), false);
    assert.deepEqual(await copies(), released.copies);
    assert.equal(watch.most, 1);
  });
});
