/** A release with a synchronous job, backups, snapshots and mirrors, upgraded with the packages of `make dist`. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { labUp, whyNoLab } from "../lab/index.ts";
import {
  CONTAINER,
  clustersOf,
  LAB_OPTIONS,
  MACHINE,
  PATIENCE_MS,
  STORE,
  untilCopied,
  useAllFeatures,
} from "../scenarios/all-features.ts";
import { ProcessWatch } from "../scenarios/twice.ts";
import { explainFailures, until } from "../scenarios/web1.ts";
import { checkOut, installRelease, LATEST, makeDist, upgradeToCheckout } from "./release.ts";

/** A volume that was sent in full is a new one, with another GUID or incarnation. */
const VOLUMES = `zfs list -H -r -o name,guid tank/guests; cd /srv/btrfs; grep -o '"incarnation": *"[^"]*"' vm-*/volume.json | tr -d ' '`;

describe(`an upgrade from ${LATEST}`, { skip: whyNoLab() ?? false }, () => {
  let lab, installed, watch, east, west, released, packages;

  const volumes = () => Promise.all(lab.hosts.map((host) => host.output("sh", ["-c", VOLUMES])));
  const processes = () =>
    Promise.all([lab.host("n1").output("pgrep", ["qemu-system"]), lab.host("n2").output("pgrep", ["lxc-start"])]);
  const inMachine = async (line, guest = MACHINE) =>
    installed.inGuest(lab.host(await installed.untilRunning(guest, PATIENCE_MS)), guest, line, PATIENCE_MS);

  /** Waits until the machine is in sync. @returns its session's id */
  async function session() {
    const inSync = async () => {
      const { synchronous } = (await installed.guest(MACHINE)).status;
      return synchronous?.state === "InSync" && synchronous.id;
    };
    return until("the machine to be in sync", inSync, PATIENCE_MS);
  }

  async function backUp(site, guestName, name) {
    await site.apply("Backup", name, { guestName, storeName: STORE });
    await site.kubectl(`wait backup/${name} --for=jsonpath={.status.completionTime} --timeout=200s`);
    const { status } = await site.get("backup", name);
    assert.equal(status.phase, "Completed", JSON.stringify(status));
    return status;
  }

  before(async () => {
    packages = await makeDist();
    lab = await labUp({ ...LAB_OPTIONS, name: "upgrade-all" });
    watch = new ProcessWatch(lab);
    installed = await installRelease(lab, LATEST);
    const old = clustersOf(lab, await checkOut(LATEST));
    await useAllFeatures(installed, old);
    await installed.patch("replicationpolicy", "gold", { mode: "Synchronous" });
    await session();
    await inMachine("echo before >/data/note; sync");
    await old.east.quorate(`snapshot create ${MACHINE} before-upgrade`);
    const backups = [await backUp(old.east, MACHINE, "machine"), await backUp(old.east, CONTAINER, "container")];
    released = { backups, session: await session(), volumes: await volumes(), processes: await processes() };
    ({ east, west } = clustersOf(lab, packages.plugin));
  });
  explainFailures(() => installed, "guests,backups,backupstores,guestmirrors,replicationjobs");
  after(async () => {
    watch?.stop();
    await lab?.down();
  });

  it("restarts no guest and no host, and jobs and mirrors continue without a full send", async () => {
    installed = await upgradeToCheckout(lab, packages);
    await inMachine("echo after >/data/note; sync");
    await untilCopied(east);
    assert.equal(await session(), released.session);
    assert.deepEqual(await volumes(), released.volumes);
    assert.deepEqual(await processes(), released.processes);
    assert.ok(lab.hosts.every((host) => host.isOn()));
  });

  it("reads only the changes for the next backups", async (t) => {
    for (const [i, guest] of [MACHINE, CONTAINER].entries()) {
      const [{ readBytes = 0, diskBytes }, first] = [await backUp(east, guest, `${guest}-next`), released.backups[i]];
      t.diagnostic(`${guest}: ${first.readBytes} bytes were read before, and ${readBytes} of ${diskBytes} after`);
      assert.ok(readBytes < first.readBytes);
    }
  });

  it("migrates the machine live that the release has started", async () => {
    await east.quorate(`migrate ${MACHINE} n3 --live --watch`);
    assert.equal(await inMachine("cat /data/note"), "after");
    await inMachine("echo migrated >/data/note; sync");
  });

  it("starts guests from the release's snapshot and backup", async () => {
    await east.quorate("clone before-upgrade web2");
    await east.quorate("backup restore machine --as web3");
    for (const guest of ["web2", "web3"]) {
      await east.quorate(`start ${guest}`);
      // The console may still print messages of the boot.
      assert.match(await inMachine("cat /data/note", guest), /^before$/m);
      await east.quorate(`stop ${guest}`);
    }
  });

  it("fails the machine over without a loss", async () => {
    await session();
    const { targetNodeName } = (await installed.guest(MACHINE)).status.synchronous;
    await inMachine("echo last >/data/note; sync");
    await lab.host("n3").powerOff();
    await installed.untilRunning(MACHINE, PATIENCE_MS, targetNodeName);
    assert.match(await inMachine("cat /data/note"), /^last$/m);
    assert.equal((await east.get("haresource", MACHINE)).status.lastFailover.lossless, true);
  });

  it("promotes both guests at the second site, and never ran one twice", async () => {
    await west.quorate("promote --all");
    const states = (await west.list("guests")).map(({ status }) => status.state);
    assert.deepEqual([states, watch.most], [["Running", "Running"], 1]);
  });
});
