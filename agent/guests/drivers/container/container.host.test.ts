import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { after, afterEach, before, describe, test } from "node:test";
import { podHost } from "../../../host/index.ts";
import { btrfsMissing, until } from "../../../storage/drivers/testing/index.ts";
import { withFakeSystemd } from "../testing/index.ts";
import { ContainerDriver } from "./container.ts";
import { containerProcess } from "./shape.ts";

const skip = btrfsMissing() || (existsSync("/usr/bin/lxc-start") ? false : "lxc is not installed");

/**
 * A host with a network, a /run and a btrfs of its own. Its volumes are as a storage has them: without setuid, and out
 * of the container's reach.
 */
const HOST = `
mount -t tmpfs -o mode=755 tmpfs /run; mkdir /run/cgroup /run/films; mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys; mount --move /run/cgroup /sys/fs/cgroup
ip link add br0 type bridge forward_delay 0; ip address add 192.0.2.1/24 dev br0; ip link set br0 up
echo film >/run/films/one; chmod 777 /run/films; ln -s films /run/link; echo host >/run/precious
truncate -s 256M /run/pool.img; mkfs.btrfs -q /run/pool.img; mkdir -m 700 /run/private
mount -m -o loop,nosuid,nodev /run/pool.img /run/private/pool; cd /run/private/pool
for name in root data privileged; do btrfs -q subvolume create $name; done
for name in root privileged; do (
  cd $name; mkdir -p bin sbin dev proc sys etc/network root; cp /usr/bin/busybox bin/
  for applet in $(busybox --list); do [ -e bin/$applet ] || ln -s busybox bin/$applet; done
  printf '#!/bin/sh\\ntrap "touch /clean; exit" PWR\\necho booted\\nsh </dev/console &\\nwhile :; do sleep 0.1; done\\n' >sbin/init
  chmod +x sbin/init; echo root:x:0:0::/root:/bin/sh >etc/passwd; ln -s /run/precious etc/resolv.conf
) done
chown -hR 100000:100000 root data; cd /; exec sleep infinity`;

const allowed = {
  allowPrivileged: true,
  hostFolders: [{ path: "/run/films" }, { path: "/run/link" }, { path: "/run/detour" }, { path: "/run/films/old" }],
};
const eth0 = { name: "eth0", bridge: "br0", address: "192.0.2.10/24", gateway: "192.0.2.1" };
const ct = {
  ...containerProcess({ namespace: `test${process.pid}`, name: "ct" }),
  vmid: 100,
  cpus: 1,
  memoryBytes: 2 ** 27,
  volumes: ["root", "data"].map((volume) => ({ storage: "pool", vmid: 100, volume, sizeBytes: 2 ** 26 })),
  spec: {
    hostname: "dns1.example.org",
    nameservers: ["192.0.2.53"],
    sshKeys: ["ssh-ed25519 AAAA jürgen"],
    networks: [eth0],
    mountPaths: { data: "/srv/data" },
    hostFolders: [{ name: "films", hostPath: "/run/films", mountPath: "/srv/data/films", readOnly: true }],
  },
};
const disksAt = (root) => [
  { volume: "root", path: `/run/private/pool/${root}`, direct: false },
  { volume: "data", path: "/run/private/pool/data", direct: false },
];

describe("a container of LXC", { skip }, () => {
  let holder, host, driver;
  const sh = async (line) => (await host.run("sh", ["-ec", line], { timeoutMs: 60_000 })).stdout.trim();
  const start = (spec = {}, root = "root") =>
    driver.start({ ...ct, spec: { ...ct.spec, ...spec } }, { disks: disksAt(root) });
  const state = async () => (await driver.states([ct]))[0].state;
  const exec = async (command, { input = "", terminal } = {}) => {
    const child = await driver.console.exec(ct, { command, terminal });
    if (terminal === undefined) child.stdin.end(input);
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    return { stdout, stderr, code };
  };
  const inside = async (line) => (await exec(["sh", "-c", `exec 2>&1; ${line}`])).stdout.trim();

  before(async () => {
    const unshare = ["unshare", "--mount", "--net", "--propagation", "private", "sh", "-ec", HOST];
    holder = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...unshare], { stdio: ["ignore", "ignore", "inherit"] });
    await until("the host", () => readFileSync(`/proc/${holder.pid}/comm`, "utf8").trim() === "sleep");
    host = withFakeSystemd(podHost(holder.pid));
    driver = new ContainerDriver({ host, allowedToContainers: () => allowed });
  });
  afterEach(() => driver.stop(ct, { timeoutSeconds: 0 }));
  after(() => holder.kill("SIGKILL"));

  test("has its ids, names, network and mounts, and shuts down in order", async () => {
    await start();
    assert.equal(await state(), "Running");
    assert.deepEqual(await driver.running(), [containerProcess(ct)]);
    assert.equal(await inside("id -u; hostname; hostname -f"), "0\ndns1\ndns1.example.org");
    assert.match(await inside("ping -c1 192.0.2.1; ip route"), /1 packets received.*default via 192.0.2.1/s);
    assert.match(await inside("cat /etc/resolv.conf /root/.ssh/authorized_keys"), /^nameserver 192.0.2.53\n.*jürgen/s);
    assert.equal(await sh("cat /run/precious"), "host", "a link is replaced, not followed");
    await inside("touch /srv/data/file; chown 33:44 /srv/data/file");
    assert.equal(await sh("stat -c %u:%g /run/private/pool/data/file"), "100033:100044");
    assert.match(await inside("grep ' / ' /proc/mounts"), / rw,nodev,/);
    assert.match(await sh("grep /run/private/pool /proc/mounts"), /^[^\n]*nosuid,nodev[^\n]*$/);
    const films = "/srv/data/films";
    assert.match(
      await inside(`cat ${films}/one; mount -o remount,bind,rw ${films}; touch ${films}/x`),
      /^film.*Read-only/s,
    );

    const grown = [];
    await sh("ip link set q100n0 nomaster");
    const wanted = { ...ct, cpus: 2, volumes: ct.volumes.map((volume) => ({ ...volume, sizeBytes: 2 ** 27 })) };
    for (const _ of [1, 2])
      assert.deepEqual(await driver.reconcile(wanted, { grow: async ({ volume }) => void grown.push(volume) }), {
        pendingChanges: ["resources.cpu"],
        addresses: ["192.0.2.10"],
      });
    assert.deepEqual(grown, ["root", "data"]);
    assert.equal(await sh("ls /sys/class/net/br0/brif"), "q100n0");

    await driver.stop(ct, { timeoutSeconds: 60 });
    assert.equal(await state(), "Stopped");
    await sh("test -e /run/private/pool/root/clean");
  });

  test("runs commands, and has a console with a log", async () => {
    await start();
    const words = ["sh", "-c", 'cat; echo "$0" >&2; exit 3', "$HOME; `x`"];
    assert.deepEqual(await exec(words, { input: "in" }), { stdout: "in", stderr: "$HOME; `x`\n", code: 3 });
    const terminal = { name: "xterm", rows: 30, columns: 100 };
    const seen = await exec(["sh", "-c", 'stty size; echo "$TERM $0"; exit 4', "$HOME'\""], { terminal });
    assert.deepEqual([seen.stdout.replaceAll("\r", ""), seen.code], ["30 100\nxterm $HOME'\"\n", 4]);
    const waits = 'until [ "$(stty size)" = "40 120" ]; do sleep 0.1; done; exit 5';
    const resized = await driver.console.exec(ct, { command: ["sh", "-c", waits], terminal });
    resized.stdout.resume();
    resized.resize(40, 120);
    assert.deepEqual(await once(resized, "close"), [5, null]);

    for (const n of [1, 2]) {
      const console = await driver.console.connect(ct, "Serial");
      let said = "";
      console.on("data", (data) => {
        said += data;
      });
      console.write(`: \x01q; echo $((${n} * 111))\n`);
      await until("the answer", () => said.includes(`${n * 111}`), 30_000);
      const closed = once(console, "close");
      if (n === 1) console.destroy();
      else await driver.stop(ct, { timeoutSeconds: 0 });
      await closed;
    }
    assert.match(String(await driver.console.log(ct)), /booted.*222/s);
    await assert.rejects(driver.console.connect(ct, "Serial"), { reason: "NotStarted" });
  });

  test("gets its own machine id and host keys at the first start from an image, and keeps them", async () => {
    const inRoot = (line) => sh(`cd /run/private/pool/root; ${line}`);
    const identity = () => inRoot("cat etc/machine-id etc/ssh/ssh_host_ed25519_key.pub");
    await inRoot(`mkdir etc/ssh; echo ${"0".repeat(32)} >etc/machine-id; touch .quorate-new etc/ssh/ssh_host_dsa_key`);
    await start();
    const first = await identity();
    assert.match(first, /^(?!0{32})[0-9a-f]{32}\nssh-ed25519 \S+ root@dns1.example.org$/);
    assert.equal(await inRoot("echo $(stat -c %u:%a etc/ssh/*_key)"), "100000:600 100000:600 100000:600");
    await driver.stop(ct, { timeoutSeconds: 0 });
    await start();
    assert.equal(await identity(), first);
  });

  test("has the limit of its interface while the spec has it", async () => {
    await start();
    const limited = {
      ...ct,
      hasLimits: true,
      spec: { ...ct.spec, networks: [{ ...eth0, limits: { bandwidth: "1M" } }] },
    };
    const queues = async (guest) => {
      const { pendingChanges, obstacle } = await driver.reconcile(guest, {});
      assert.deepEqual([pendingChanges, obstacle], [[], undefined]);
      assert.match(await inside("ping -c1 192.0.2.1"), /1 packets received/);
      return sh("tc qdisc | grep -c 'rate 8Mbit' || true");
    };
    assert.deepEqual([await queues(limited), await queues(ct), await queues(limited)], ["2", "0", "2"]);
    await driver.stop(ct, { timeoutSeconds: 0 });
    await until("no device", () => driver.upkeep().then(async () => !(await sh("ls /sys/class/net")).includes("q100")));
  });

  test("gets and loses interfaces, also across a reboot, unless an earlier release has started it", async () => {
    await start();
    const eth1 = {
      ...eth0,
      name: "eth1",
      address: "192.0.2.11/24",
      ipv6Address: "2001:db8::11/64",
      ipv6Gateway: "2001:db8::1",
    };
    const reconcile = (...networks) => driver.reconcile({ ...ct, spec: { ...ct.spec, networks } }, {});
    const links = () => inside("echo $(ip -o link | grep -o ' eth[0-9]')");
    const both = { pendingChanges: [], addresses: ["192.0.2.11", "192.0.2.10", "2001:db8::11"] };
    assert.deepEqual(await reconcile(eth1, eth0), both);
    assert.match(await inside("ip route"), /^default via 192.0.2.1 dev eth0/);
    for (const [network, cause] of [
      [{ name: "eth2", bridge: "br9" }, /"eth2" is not added: .*no bridge br9/],
      [{ name: "lo", bridge: "br0" }, /"lo" is not added: .*exists/],
    ]) {
      const { obstacle, pendingChanges } = await reconcile(eth1, eth0, network);
      assert.match(obstacle.message, cause);
      assert.deepEqual([pendingChanges, await sh("ls /sys/class/net | grep -c ^q")], [["container.networks"], "2"]);
    }
    const restored = await driver.reconcile({ ...ct, spec: { ...ct.spec, networks: [eth1] } }, { keepsDevices: true });
    assert.match(
      `${restored.obstacle.message} ${await links()}`,
      /"eth0" is not removed: the Guest's spec is older .* eth0 eth1$/,
    );
    assert.deepEqual([(await reconcile(eth1)).pendingChanges, await links()], [[], "eth1"]);
    assert.match(await inside("ping -c1 192.0.2.1"), /1 packets received/);

    await inside("reboot -f");
    await until("the reboot", async () => (await links()) === "eth0", 60_000);
    await until("the interface", () => reconcile(eth1).then(async () => (await links()) === "eth1"), 60_000);
    assert.match(await inside("ping -c1 192.0.2.1"), /1 packets received/);

    await sh(`sed -i s/interfacesAtStart/other/ /run/quorate/containers/${ct.namespace}.ct/started.json`);
    assert.deepEqual([(await reconcile()).pendingChanges, await links()], [["container.networks"], "eth1"]);
  });

  test("is frozen for a snapshot, and thawed by the next agent", async () => {
    const lxcState = () => sh(`lxc-info -P /run/quorate/containers -n ${ct.namespace}.ct -sH`);
    const stands = {
      elapsedMs: () => 0,
      sleep: (_, signal) => new Promise((end) => signal?.addEventListener("abort", end)),
    };
    const holds = () => new ContainerDriver({ host, clock: stands }).quiesce;
    assert.deepEqual(await (await holds().hold(ct, "Pause"))(), { consistency: "Stopped" });
    await start();
    const release = await holds().hold(ct, "Pause");
    assert.equal(await lxcState(), "FROZEN");
    assert.equal((await release()).consistency, "Frozen");
    assert.equal(await lxcState(), "RUNNING");

    await holds().hold(ct, "Freeze");
    assert.deepEqual([await driver.quiesce.resumeForgotten(ct), await lxcState()], [true, "RUNNING"]);
    assert.equal(await driver.quiesce.resumeForgotten(ct), false);

    const tooSlow = await driver.quiesce.hold(ct, "Pause");
    await until("the thaw", async () => (await lxcState()) === "RUNNING");
    await assert.rejects(tooSlow(), { reason: "SnapshotsTooSlow" });

    await holds().hold(ct, "Freeze");
    await driver.stop(ct, { timeoutSeconds: 0 });
    assert.equal(await lxcState(), "STOPPED");
  });

  test("makes no subvolume, which its copies would lack", async () => {
    await sh(
      "cd /run/private/pool/root; cp --parents -L /usr/bin/btrfs $(ldd /usr/bin/btrfs | grep -o '/[^ ]*') .; chown -hR 100000:100000 .",
    );
    await start();
    assert.match(await inside("btrfs subvolume create /inner"), /Inappropriate ioctl/);
  });

  test("is privileged only with a root that has the host's ids", async () => {
    await assert.rejects(start({ privileged: true }), /belongs to id 100000 of the host/);
    await assert.rejects(start({}, "privileged"), /belongs to id 0 of the host/);
    await start({ privileged: true }, "privileged");
    assert.match(await inside("cat /proc/self/uid_map"), /^0 +0 +4294967295$/);
  });

  test("has none of its symbolic links followed, and of the host's only those that root alone controls", async () => {
    const folder = { name: "link", hostPath: "/run/link", mountPath: "/mnt" };
    await sh("ln -s /run/cgroup /run/films/hop; ln -s films/hop /run/detour");
    await assert.rejects(
      start({ hostFolders: [{ ...folder, hostPath: "/run/detour" }] }),
      /only root write to \/run\/films,/,
    );
    await sh("mkdir /run/films/old");
    await assert.rejects(
      start({ hostFolders: [{ ...folder, hostPath: "/run/films/old" }] }),
      /only root write to \/run\/films,/,
    );
    await sh("cd /run/private/pool/root; ln -s /run out; rm -rf root/.ssh; ln -s /run root/.ssh");
    await assert.rejects(start({ mountPaths: { data: "/out/data" } }), /cannot mount anything at \/out\/data/);
    await start({ hostFolders: [folder] });
    assert.equal(await inside("cat /mnt/one"), "film");
    const { fault } = await driver.reconcile(ct, {});
    assert.match(fault.message, /authorized_keys was not written \(\/root\/.ssh is a link/);
    await sh("test ! -e /run/data; test ! -e /run/authorized_keys");
  });

  test("does not get the bare mount point of a host folder", async (t) => {
    await sh("echo 'nas:/ /run/films nfs nofail' >/run/fstab; mount --bind /run/fstab /etc/fstab");
    t.after(() => sh("umount /etc/fstab"));
    await assert.rejects(start(), /\/run\/films is not mounted/);
  });

  test("reads further configuration that only root can change", async () => {
    const file = "/var/lib/quorate/images/more.conf";
    await sh(
      `mount -t tmpfs tmpfs /var/lib; echo 'lxc.uts.name = other' | install -D -m 644 -o 1000 /dev/stdin ${file}`,
    );
    await assert.rejects(start({ config: "more.conf" }), /others than root can change/);
    await sh(`chown 0 ${file}`);
    await start({ config: "more.conf" });
    assert.equal(await inside("hostname"), "other");
  });

  test("reports why it does not start", async () => {
    await assert.rejects(start({ networks: [{ ...eth0, bridge: "br9" }] }), { reason: "BridgeMissing" });
    await assert.rejects(start({ hostFolders: [{ name: "x", hostPath: "/run", mountPath: "/x" }] }), /does not allow/);
    await sh("mv /run/private/pool/root/sbin/init /run/private/pool/root/init");
    await assert.rejects(start(), /LXC ended at once.*Failed to exec "\/sbin\/init"/);
    assert.equal(await state(), "Stopped");
  });
});
