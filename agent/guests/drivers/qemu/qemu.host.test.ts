import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { ManualClock } from "../../../../lib/kube/testing/manual-clock.ts";
import { LONG } from "../../../../lib/testing/long.ts";
import type { StorageDriver } from "../../../storage/drivers/index.ts";
import { type StorageHost, startZfsFuseHost, until, zfsFuseMissing } from "../../../storage/drivers/testing/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import type { GuestDefinition, GuestStatus } from "../driver.ts";
import { Guests } from "../guests.ts";
import { asUser, userOf } from "../machine/guest-user.ts";
import { QmpClient } from "../machine/qmp.ts";
import { machineProcess } from "../machine/shape.ts";
import { withFakeSystemd } from "../testing/index.ts";
import { tinyImages } from "../testing/machine-host.ts";
import { MIB, printingSector } from "../testing/machines.ts";
import { activateVolumes } from "../volumes.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const images = tinyImages();
const skip = zfsFuseMissing() || missing();

let zfs: StorageHost;
let host: ReturnType<typeof withFakeSystemd>;
let storage: StorageDriver;
let guests: Guests;

const web1: GuestDefinition = {
  ...machineProcess({ namespace: "lab", name: "web1" }),
  vmid: 100,
  cpus: 1,
  memoryBytes: 128 * MIB,
  volumes: [{ storage: "tank", vmid: 100, volume: "root", sizeBytes: 64 * MIB }],
  spec: {
    image: "tiny.raw",
    kernel: "tiny-vmlinux",
    initrd: "tiny-initrd",
    commandLine: "console=ttyS0 quiet mitigations=off note=$HOME",
  },
};

before(async () => {
  if (skip) return;
  zfs = await startZfsFuseHost();
  host = withFakeSystemd(zfs.host);
  storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  guests = new Guests({
    host,
    storage: (name) => (name === "tank" ? storage : undefined),
    accelerator: "TCG",
    translationBufferMiB: 64,
  });
  // The image folder of this host alone: a layer over /var/lib in its private namespace.
  await sh(
    "mkdir -p /run/upper /run/work; mount -t overlay -o lowerdir=/var/lib,upperdir=/run/upper,workdir=/run/work overlay /var/lib; mkdir -p /var/lib/quorate/images",
  );
  await sh(`cp --sparse=always ${images}/* /var/lib/quorate/images/`);
  await guests.provision(web1, new Set(["root"]));
});

afterEach(async () => {
  if (!skip) await guests.stop(web1, { timeoutSeconds: 0 });
});

after(async () => {
  if (!skip) await zfs[Symbol.asyncDispose]();
});

const sh = async (line: string) => (await zfs.host.run("sh", ["-c", line], { timeoutMs: 60_000 })).stdout.trim();
const start = async (guest: GuestDefinition) =>
  guests.start(guest, { disks: await activateVolumes(host, guest, (name) => (name === "tank" ? storage : undefined)) });
const stateOf = async (guest: GuestDefinition): Promise<GuestStatus> => {
  const [state] = await guests.states([guest]);
  assert.ok(state);
  return state;
};
/** An agent with a stopped clock, so that its holds do not time out on a busy machine. */
const patient = () => new Guests({ host, storage: () => storage, clock: new ManualClock() });
const consoleSays = (text: string) =>
  until(
    `"${text}" on the console`,
    async () => (await sh(`cat ${FOLDER}/console.log 2>/dev/null || true`)).includes(text),
    90_000,
  );

describe("a machine", { skip }, () => {
  test("boots from its ZFS volume, reports its state, and shuts down on request", async () => {
    assert.deepEqual(await stateOf(web1), { state: "Stopped" });
    await start(web1);
    const running = await stateOf(web1);
    assert.equal(running.state, "Running");
    assert.ok(running.pid !== undefined && existsSync(`/proc/${running.pid}`));
    assert.deepEqual(await guests.remaining(), ["lab.web1"]);
    await consoleSays("READY");
    await start(web1);
    assert.equal((await stateOf(web1)).pid, running.pid, "a running guest is not started twice");

    await guests.stop(web1, { timeoutSeconds: 60 });
    assert.deepEqual(await stateOf(web1), { state: "Stopped" });
    assert.ok(!existsSync(`/proc/${running.pid}`), "its process is gone");
    assert.ok(!host.calls.some((call) => call.includes("kill")), "and was not killed");
  });

  test("boots from the volume that is first in the order, wherever that is in the list", async () => {
    const volumes = ["data", "system"].map((volume) => ({ storage: "tank", vmid: 100, volume, sizeBytes: MIB }));
    const machine = {
      ...web1,
      volumes: volumes.map((each, i) => (i === 1 ? { ...each, bootOrder: 1 } : each)),
      spec: {},
    };
    await guests.provision(machine, new Set(["data", "system"]));
    for (const ref of volumes) {
      const { path } = await storage.activate(ref);
      await sh(
        `echo ${printingSector(`from ${ref.volume}.`).toString("base64")} | base64 -d | dd of='${path}' conv=notrunc status=none`,
      );
    }
    await start(machine);
    await consoleSays("from system");
    assert.doesNotMatch(await sh(`cat ${FOLDER}/console.log`), /from data/);
    await guests.stop(machine, { timeoutSeconds: 0 });
  });

  test("gets user input verbatim, without systemd's variable expansion", async () => {
    await start(web1);
    const { pid } = await stateOf(web1);
    assert.ok((await sh(`tr '\\0' '\\n' </proc/${pid}/cmdline`)).split("\n").includes(web1.spec?.commandLine ?? ""));
    assert.ok(
      host.calls.some((call) => call[0] === "systemd-run" && call.some((word) => word.includes("note=$$HOME"))),
    );
    const { path } = await storage.activate({ vmid: 100, volume: "root" });
    const [unit = []] = host.calls.filter((call) => call.includes("--unit=quorate-guest-lab.web1.service"));
    for (const property of ["ProtectSystem=strict", `BindPaths=${FOLDER}`, `BindPaths=${path}`])
      assert.ok(unit.includes(`--property=${property}`), property);
  });

  test("runs as its own user, which can write its disk and read no other", async () => {
    const web2 = {
      ...web1,
      ...machineProcess({ namespace: "lab", name: "web2" }),
      vmid: 101,
      volumes: [{ ...web1.volumes[0], vmid: 101 } as never],
    };
    await guests.provision(web2, new Set(["root"]));
    await start(web1);
    const { pid } = await stateOf(web1);
    const status = await sh(`cat /proc/${pid}/status`);
    assert.match(status, /^Uid:\t2010000100\t2010000100\t2010000100\t2010000100$/m);
    assert.match(status, /^Gid:\t2010000100\t2010000100\t2010000100\t2010000100$/m);
    assert.match(status, /^Groups:\s*$/m);
    for (const set of ["CapPrm", "CapEff", "CapBnd"]) assert.match(status, new RegExp(`^${set}:\\t0+$`, "m"));
    await consoleSays("READY");
    await guests.stop(web1, { timeoutSeconds: 60 });

    const [own, other] = [
      await storage.activate(web1.volumes[0] as never),
      await storage.activate(web2.volumes[0] as never),
    ];
    const reads = async (vmid: number, path: string) => {
      const [command = "", ...args] = [...asUser(userOf(vmid)), "cat", path];
      return (
        (
          await zfs.host.run("sh", ["-c", '"$@" >/dev/null', "sh", command, ...args], {
            timeoutMs: 60_000,
            exitCodes: [0, 1],
          })
        ).exitCode === 0
      );
    };
    assert.equal(await sh(`cmp -s ${own.path} /var/lib/quorate/images/tiny.raw || echo written`), "written");
    assert.equal(await reads(100, own.path), true);
    assert.equal(await reads(100, other.path), false, "that of a guest which never ran");
    await start(web2);
    try {
      assert.equal(await reads(101, other.path), true);
      assert.equal(await reads(100, other.path), false);
      assert.equal(await reads(101, own.path), false);
    } finally {
      await guests.stop(web2, { timeoutSeconds: 0 });
    }
    assert.deepEqual(guests.confinement, {});
  });

  test("runs as root if its user cannot reach the disk, and reports that until the next start", async () => {
    const { path } = await storage.activate(web1.volumes[0] as never);
    const above = dirname(dirname(path));
    const uid = async () => await sh(`awk '/^Uid:/ { print $2 }' /proc/${(await stateOf(web1)).pid}/status`);
    await sh(`chmod 0700 ${above}`);
    try {
      await start(web1);
      assert.equal(await uid(), "0");
      assert.match(guests.confinement?.problem ?? "", /^lab\.web1 runs as root: .* cannot write/);
      // An agent that did not start it sees it too.
      const next = new Guests({ host, storage: () => storage, accelerator: "TCG" });
      await next.states([web1]);
      assert.match(next.confinement?.problem ?? "", /^lab\.web1 runs as root: an earlier agent/);
    } finally {
      await sh(`chmod 0755 ${above}`);
    }
    await guests.stop(web1, { timeoutSeconds: 0 });
    await guests.remaining();
    assert.deepEqual(guests.confinement, {}, "what does not run is not told of");
    await start(web1);
    assert.equal(await uid(), "2010000100");
    assert.deepEqual(guests.confinement, {});
  });

  test("is ended when it does not shut itself down, and at once with a time of 0", async () => {
    // The guest has no operating system to handle the power button.
    const deaf = { ...web1, spec: {} };
    await start(deaf);
    await guests.stop(deaf, { timeoutSeconds: 1 });
    assert.equal((await stateOf(deaf)).state, "Stopped");
    await start(deaf);
    const events: string[] = [];
    using _qmp = await QmpClient.connect(host.path(FOLDER), "agent-qmp.sock", {
      onEvent: ({ event }) => events.push(event),
    });
    await guests.stop(deaf, { timeoutSeconds: 0 });
    await until("the end is heard", async () => events.includes("SHUTDOWN"));
    assert.ok(!events.includes("POWERDOWN"), "it was not asked first");
  });

  test("is killed when QEMU itself hangs, and is unknown until then, never stopped", async () => {
    await start(web1);
    const { pid } = await stateOf(web1);
    assert.ok(pid !== undefined);
    process.kill(pid, "SIGSTOP");
    const { state, message } = await stateOf(web1);
    assert.equal(state, "Unknown", message);
    const before = host.calls.length;
    await guests.stop(web1, { timeoutSeconds: 0 });
    assert.ok(!existsSync(`/proc/${pid}`));
    const changes = host.calls.slice(before).filter(([, verb]) => verb === "kill" || verb === "reset-failed");
    assert.deepEqual(changes.at(-1), ["systemctl", "reset-failed", "--", web1.unit], "no failed unit stays");
  });

  test("that crashes is reported as stopped, with the cause", async () => {
    await start(web1);
    const { pid } = await stateOf(web1);
    assert.ok(pid !== undefined);
    process.kill(pid, "SIGKILL");
    await until("the end", async () => (await stateOf(web1)).state === "Stopped");
    assert.match((await stateOf(web1)).message ?? "", /signal/);
    await start(web1);
    assert.equal((await stateOf(web1)).state, "Running", "and can be started again");
  });

  test("is unknown, not absent, when systemd does not answer", async () => {
    await start(web1);
    host.silence(true);
    try {
      assert.equal((await stateOf(web1)).state, "Unknown");
      await assert.rejects(guests.remaining(), { reason: "UnitUnknown" });
      await assert.rejects(guests.stop(web1, { timeoutSeconds: 0 }), { reason: "UnitUnknown" });
    } finally {
      host.silence(false);
    }
  });
});

describe("a pause", { skip }, () => {
  test("pauses the guest for a snapshot and resumes it", async () => {
    await start(web1);
    const release = await patient().quiesce(web1, "Pause");
    assert.equal((await stateOf(web1)).state, "Paused");
    await release();
    assert.equal((await stateOf(web1)).state, "Running");
    assert.deepEqual(await guests.resumeForgotten(), []);
  });

  test("that a dead agent left behind is ended by the next one, and only that", async () => {
    await start(web1);
    await patient().quiesce(web1, "Pause");
    const next = new Guests({ host, storage: () => storage, accelerator: "TCG" });
    assert.deepEqual(await next.resumeForgotten(), ["lab.web1"]);
    assert.equal((await stateOf(web1)).state, "Running");
    // The agent must not end a user's pause.
    const qmp = await QmpClient.connect(host.path(FOLDER), "qmp.sock");
    await qmp.command("stop");
    qmp[Symbol.dispose]();
    assert.deepEqual(await next.resumeForgotten(), []);
    assert.equal((await stateOf(web1)).state, "Paused");
  });

  test("does nothing to a stopped guest", async () => {
    await (await guests.quiesce(web1, "Pause"))();
    assert.equal((await stateOf(web1)).state, "Stopped");
  });
});

if (LONG)
  test("the guest agent freezes the file system for a snapshot, and it is always thawed", {
    skip,
    timeout: 240_000,
  }, async () => {
    const volume = { storage: "tank", vmid: 100, volume: "agent", sizeBytes: 48 * MIB };
    const guest = { ...web1, volumes: [volume], spec: { ...web1.spec, image: "tiny-agent.raw", agent: "Enabled" } };
    await guests.provision(guest, new Set(["agent"]));
    const { path } = await storage.activate(volume);
    const isClean = async (disk: string) => !(await sh(`dumpe2fs -h ${disk}`)).includes("needs_recovery");
    const type = async (line: string) => {
      const input = `${line} && echo done-$((6*7))\n`;
      await sh(`truncate -s 0 ${FOLDER}/console.log`);
      const terminal = connect(host.path(`${FOLDER}/console.sock`)).resume();
      terminal.write(input);
      await consoleSays("done-42").finally(() => terminal.destroy());
    };
    await sh(`rm -f ${FOLDER}/console.log`);
    await start(guest);
    await consoleSays("READY");
    await type("until ls -l /proc/$(pidof qemu-ga)/fd | grep vport; do sleep 1; done");
    assert.equal(await isClean(path), false);

    const release = await patient().quiesce(guest, "Freeze");
    await zfs.zfs("snapshot", "tank/guests/vm-100-agent@frozen");
    assert.deepEqual(await release(), { consistency: "Frozen", note: "the guest was frozen for 0 ms" });
    assert.equal(await isClean(path), false);
    await zfs.zfs("clone", "-o", "mountpoint=/run/frozen", "tank/guests/vm-100-agent@frozen", "tank/guests/frozen");
    assert.equal(await isClean("/run/frozen/disk.raw"), true);
    await sh("e2fsck -fn /run/frozen/disk.raw");

    const killed = fork(join(import.meta.dirname, "../testing/killed-in-hold.ts"), [
      host.path("/"),
      JSON.stringify(guest),
    ]);
    assert.deepEqual(await once(killed, "exit"), [null, "SIGKILL"]);
    assert.deepEqual([(await stateOf(guest)).state, await isClean(path)], ["Paused", true]);
    assert.deepEqual(await patient().resumeForgotten(), ["lab.web1"]);

    // The freeze completes only after its timeout. No scan for forgotten guests runs here.
    await type("printf '#!/bin/sh\\n[ $1 = thaw ] && echo THAWED >/dev/console || sleep 2' >/etc/freeze-hook");
    await sh(`truncate -s 0 ${FOLDER}/console.log`);
    assert.match((await (await guests.quiesce(guest, "Freeze"))()).note, /kept running; not frozen: .* did not answer/);
    await consoleSays("THAWED");
    await type("touch /data/written");
  });

test("a machine runs on a block device as its own user, who keeps no way to open it", { skip }, async (t) => {
  const link = `/dev/quorate-test-${process.pid}`;
  const nodes = `/dev/quorate-${userOf(102)}`;
  const guest = {
    ...web1,
    vmid: 102,
    spec: {},
    volumes: [{ storage: "tank", vmid: 102, volume: "root", sizeBytes: MIB }],
  };
  const block = {
    activate: async () => ({ path: link, direct: true }),
    grow: async () => false,
  } as unknown as StorageDriver;
  const disks = () => activateVolumes(host, guest, () => block);
  const agent = new Guests({ host, storage: () => block, accelerator: "TCG" });
  // The link leads to another number at the second start.
  for (const name of ["first", "second"]) {
    await sh(
      `echo ${printingSector(`${name} device`).toString("base64")} | base64 -d >/run/${name}; truncate -s 1M /run/${name}`,
    );
    const device = await sh(`losetup --find --show /run/${name}`);
    t.after(() => sh(`losetup --detach ${device}; rm -f ${link}`));
    await sh(`ln -sf ${device} ${link}; mkdir ${nodes}; touch ${nodes}/of-a-dead-agent`);
    await agent.start(guest, {
      disks: await disks(),
      beforeLaunch: async () => assert.match(await sh(`ls ${nodes}`), /^7-\d+$/),
    });
    await consoleSays(`${name} device`);
    assert.deepEqual(agent.confinement, {});
    assert.equal(await sh(`find /dev -xdev -uid ${userOf(102)}`), "");
    await agent.stop(guest, { timeoutSeconds: 0 });
  }
  await assert.rejects(agent.start({ ...guest, spec: { kernel: "nope" } }, { disks: await disks() }), {
    reason: "ImageMissing",
  });
  assert.equal(await host.folders.isThere(nodes), false);
});

describe("a start is refused", { skip }, () => {
  const refused = (change: Partial<GuestDefinition>, reason: string) =>
    assert.rejects(start({ ...web1, ...change }), { reason });
  const nothingRuns = async () => assert.deepEqual(await guests.remaining(), []);

  test("without its data, whatever else exists", async () => {
    await refused(
      { volumes: [...web1.volumes, { storage: "tank", vmid: 100, volume: "gone", sizeBytes: MIB }] },
      "DataMissing",
    );
    await refused({ volumes: [{ storage: "other", vmid: 100, volume: "root", sizeBytes: MIB }] }, "StorageMissing");
    await nothingRuns();
  });

  test("without its kernel", async () => {
    await refused({ spec: { kernel: "nope" } }, "ImageMissing");
    await nothingRuns();
  });

  test("with QEMU's message in the error", async () => {
    await assert.rejects(start({ ...web1, cpus: 1024 }), { reason: "StartFailed", message: /ended at once.*CPUs/ });
    await assert.rejects(start({ ...web1, spec: { machineType: "pc-q35-99.0" } }), { message: /no machine type/ });
    await nothingRuns();
  });
});

if (LONG)
  test("endless console output fills only the guest's own space, not the host's", { skip }, async () => {
    // The guest's first process writes to the console endlessly.
    const loud = {
      ...web1,
      spec: { ...web1.spec, commandLine: "console=ttyS0 mitigations=off rdinit=/bin/busybox -- yes" },
    };
    const [size, used] = ["size", "used"].map(
      (field) => async (path: string) =>
        Number((await sh(`df --block-size=1K --output=${field} ${path}`)).split("\n").at(-1)),
    ) as [(path: string) => Promise<number>, (path: string) => Promise<number>];
    await start(loud);
    assert.equal(await size(FOLDER), 1024);
    const before = await used("/run");
    await until("its folder is full", async () => (await used(FOLDER)) >= 1000, 120_000);
    assert.ok((await used("/run")) - before < 64, "the host's own /run has what it had");
    assert.equal((await stateOf(loud)).state, "Running", "and it runs on");
    await (await guests.quiesce(loud, "Pause"))();

    await guests.upkeep();
    assert.ok((await used(FOLDER)) < 700, "there is room again for what comes next");
    assert.equal(
      await sh(`stat -c %s ${FOLDER}/console.log.1`),
      String(256 * 1024),
      "and the end of what it said before is kept",
    );
    await until("it is heard again", async () => Number(await sh(`stat -c %s ${FOLDER}/console.log`)) > 0);
    const log = await sh(`readlink -f ${FOLDER}/qemu.log`);
    assert.equal(log, `${FOLDER}/qemu.log`, "what QEMU itself says is in the same room");
  });

function missing(): string | false {
  if (!existsSync("/usr/bin/qemu-system-x86_64")) return "qemu-system-x86_64 is not installed";
  return images === undefined ? "the lab's images of the tiny guest are not built (quorate lab up builds them)" : false;
}
