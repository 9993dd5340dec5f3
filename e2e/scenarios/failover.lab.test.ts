import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Lab, labUp, run, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { LabVolume } from "./lab-volume.ts";
import { atConsole } from "./serial-console.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { ProcessWatch } from "./twice.ts";

/**
 * Failover on real parts: real kubelets, corosync, ZFS, QEMU, the chart installed. Throughout, the machine's own
 * process table is watched from outside of the hosts: never are there two processes of the guest.
 */
const LAB = "failover";
const DEADLINE_MS = 180_000;

/**
 * What the guest sees of its hardware: each PCI device with its address, its UUID, and the address of its network card.
 */
const HARDWARE = "grep . /sys/bus/pci/devices/*/device /sys/class/dmi/id/product_uuid /sys/class/net/eth0/address";

describe("failover of a guest under HA", { skip: whyNoLab() ?? false }, () => {
  let lab: Lab;
  let installed: Installed;
  let watch: ProcessWatch;
  /** The guest serves /data there. */
  let url: string;

  before(async () => {
    lab = await labUp({ hosts: 3, name: LAB, onReset: { reboot: false, delaySeconds: 0 } });
    installed = await Installed.install(lab);
    // A GuestImage goes before the hosts' file of its name. This one has the guest agent.
    const [raw, image] = [
      lab.host("n1").diskPath("/var/lib/quorate/images/tiny-agent.raw"),
      join(lab.shared, "tiny.img"),
    ];
    await run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, image]);
    await installed.offerImage("tiny", image);
    // The guest gets more than the example has, before anything starts it.
    await installed.applyExamples((object) =>
      ["HAResource", "ReplicationJob"].includes(object.kind) ? undefined : object,
    );
    await installed.kubectl([
      "create",
      "secret",
      "generic",
      "web1",
      "--from-literal=data=#!/bin/sh\necho from-a-secret",
    ]);
    await installed.patch("guest", "web1", {
      machine: { agent: "Enabled", cloudInit: { userData: { secretName: "web1", key: "data" } } },
      readinessProbe: { type: "TCP", port: 80, periodSeconds: 1 },
    });
    await installed.applyExamples();
    await installed.untilQuorate(120_000);
    await installed.untilRunning("web1", 120_000, "n1");
    watch = new ProcessWatch(lab);
  });

  after(async () => {
    watch?.stop();
    await lab?.down();
  });

  it("is made from a GuestImage, has its seed, and is Ready when it serves at the address that it shows", async () => {
    const address = async () => {
      const guest = await installed.guest();
      return findCondition(guest, "Ready")?.status === "True" && guest.status?.addresses?.[0];
    };
    url = `http://${await waitFor(address, DEADLINE_MS, "web1 to be Ready", { intervalMs: 500 })}`;
    assert.match(await installed.untilAnswer(`${url}/ticks`, DEADLINE_MS), /^\d+\n$/);
    await installed.inGuest(lab.host("n1"), "web1", 'grep -q from-a-secret "$(findfs LABEL=CIDATA)"', DEADLINE_MS);
  });

  it("has a console and a log, through the API server", async () => {
    await atConsole(installed, "web1", [["echo $((6 * 7))-typed", /42-typed/]]);
    assert.match(await installed.plugin("logs", "web1"), /READY boot=[\s\S]*42-typed/);
  });

  it("is plugged in again when its bridge is recreated", async () => {
    await lab.host("n1").run("systemctl", ["restart", "guest-bridge"]);
    await installed.untilAnswer(`${url}/ticks`, DEADLINE_MS);
  });

  it("is cut off: the guest runs elsewhere with its replicated data, its address and its hardware", async () => {
    const from = lab.host("n1");
    await installed.requireNoDiff();
    const hardware = await installed.inGuest(from, "web1", HARDWARE, 90_000);
    await installed.inGuest(from, "web1", "echo first > /data/note && sync", 90_000);
    // In this order n2 also gets the snapshot that n3 has: later the job to n3 goes on from it.
    await installed.replicate("web1.n3", 90_000);
    await installed.replicate("web1.n2", 90_000);
    await installed.inGuest(from, "web1", "echo late > /data/late && sync", 90_000);
    const timeline = new Timeline("cut off");
    await from.cut();
    const to = await untilRecovered(installed, from, timeline, DEADLINE_MS);
    assert.equal(await installed.untilAnswer(`${url}/note`, DEADLINE_MS), "first\n");
    timeline.mark("answers");
    timeline.record();
    await timeline.keepFailover(installed, from);
    assert.equal(from.isOn(), false, "the cut-off host was not reset by its watchdog");
    assert.equal(await installed.inGuest(to, "web1", HARDWARE, 90_000), hardware);
    assert.ok((await installed.resource()).status?.lastFailover?.targetNodeName === to.name);
    await installed.requireNoDiff();
    await installed.inGuest(to, "web1", "test ! -e /data/late && echo second > /data/note && sync", 90_000);
  });

  it("fails back with all its data when its host returns, and keeps the unreplicated writes there", async () => {
    const home = lab.host("n1");
    const timeline = new Timeline("host back");
    await home.heal();
    await home.powerOn();
    timeline.mark("booted");
    await installed.untilRunning("web1", 180_000, home.name);
    timeline.mark("guest at home");
    timeline.record();
    assert.equal(await installed.inGuest(home, "web1", "cat /data/note", 90_000), "second");
    assert.match(await home.output("zfs", ["list", "-H", "-o", "name"]), /\/kept-vm-\d+-/);
    const point = (await installed.untilRecoveryPoints(home.name, 1))[0]?.metadata.name ?? "";
    assert.match(await installed.plugin("recovery-points", "diff", point), /^[1-9]\S* [KM]iB were changed/);
  });

  it("sees its volume grow while it runs", async () => {
    const [home, { status }] = [lab.host("n1"), await installed.guest()];
    await installed.patch("guest", "web1", { volumes: [{ name: "root", storageName: "tank", size: "80Mi" }] });
    await installed.inGuest(home, "web1", `test $(cat /sys/block/vda/size) = ${(80 << 20) / 512}`, DEADLINE_MS);
    assert.equal((await installed.guest()).status?.startTime, status?.startTime);
  });

  it("is not started by a restart of its unit, also after a reload of systemd, but by its agent", async () => {
    const [home, { status }] = [lab.host("n1"), await installed.guest()];
    const unit = "quorate-guest-lab.web1.service";
    await home.run("systemctl", ["daemon-reload"]);
    await home.run("systemctl", ["restart", unit]);
    const isSkipped = async () => /unmet condition/.test(await home.output("journalctl", ["--unit", unit]));
    await waitFor(isSkipped, DEADLINE_MS, "systemd to refuse the start");
    const isStartedAgain = async () => {
      const guest = await installed.guest();
      return guest.status?.state === "Running" && guest.status.startTime !== status?.startTime;
    };
    await waitFor(isStartedAgain, DEADLINE_MS, "HA to start it");
    await installed.untilAnswer(`${url}/ticks`, DEADLINE_MS);
  });

  // The short form of endurance.lab.test.ts.
  it("is sent to two nodes at once, and the agent of one is killed: nothing partial is seen, and the job heals", async () => {
    const [source, victim] = [lab.host("n1"), lab.host("n3")];
    const targets = [lab.host("n2"), victim];
    const volume = new LabVolume("tank", (await installed.guest()).status?.vmid ?? 0);
    await source.run("zfs", ["snapshot", `${volume.place}@mine`]);
    const setJobs = (spec: object) =>
      Promise.all(targets.map(({ name }) => installed.patch("replicationjob", `web1.${name}`, spec)));
    // No run by schedule may take the new data first.
    await setJobs({ suspend: true });
    await installed.inGuest(source, "web1", "dd if=/dev/urandom of=/data/noise bs=1M count=4 conv=fsync", 90_000);
    await setJobs({ suspend: false, bandwidth: "1M", runNow: "both" });
    const bothArrive = async () => (await Promise.all(targets.map((host) => volume.arrivesOn(host)))).every(Boolean);
    await waitFor(bothArrive, 60_000, "two transfers at once");
    await victim.kill("/quorate.mjs agent/");
    const killedMs = systemClock.wallMs();
    assert.notDeepEqual(await volume.requireWhole(source, victim), []);
    const healed = async () => {
      const { status } = await installed.job("web1.n3");
      return Date.parse(status?.lastSyncTime ?? "") > killedMs && status?.snapshot?.name;
    };
    const last = await waitFor(healed, 120_000, "the job to heal", { intervalMs: 500 });
    assert.equal(await volume.digest(victim, last), await volume.digest(source, last));
    await source.run("zfs", ["list", "-t", "snapshot", `${volume.place}@mine`]);
  });

  it("is uninstalled by helm: the guest runs on, and no host is reset", async () => {
    const { nodeName: node = "" } = (await installed.resource()).status ?? {};
    const up = lab.hosts.filter((host) => host.isOn());
    const pid = await lab.host(node).output("pgrep", ["-f", "guest=lab.web1"]);
    await installed.uninstall();
    // Longer than the watchdog's time-out: a keeper that had lost its mind would reset the host by now.
    await systemClock.sleep(20_000);
    for (const host of up) assert.equal(host.isOn(), true, `${host.name} was reset`);
    assert.equal(await lab.host(node).output("pgrep", ["-f", "guest=lab.web1"]), pid);
    assert.equal((await lab.host(node).watchdog()).armed, true);
  });

  it("never had two processes of the guest", () => {
    assert.equal(watch.most, 1);
  });
});
