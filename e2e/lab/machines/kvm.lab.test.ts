/** The whole agent on a host with KVM and Intel's watchdog. Each step builds on the previous one. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, afterEach, before, describe, it } from "node:test";
import { CONFIG_PATH, UNIT_NAME } from "../../../agent/keeper/index.ts";
import { API_VERSION, CLUSTER_NODES, CLUSTERS, findCondition, GUEST_SNAPSHOTS, GUESTS } from "../../../crds/index.ts";
import { KubeClient, type KubeObject, type ResourceType } from "../../../lib/kube/index.ts";
import { LONG } from "../../../lib/testing/long.ts";
import { waitFor } from "../index.ts";
import { keeperOf } from "./guarded-host.ts";
import { inGuest, type KvmHost, NAMESPACE, NODE, STEP_MS, STORAGE_PATH, shell, startKvmHost } from "./kvm-host.ts";
import { whyNoMachine } from "./machine.ts";
import { NETWORK } from "./qemu-arguments.ts";

const skip = (LONG ? whyNoMachine() : "takes many minutes: make test-long TOPIC=kvm") ?? false;

/** An emulated host stalls for seconds at a time. */
const WATCHDOG_SECONDS = 60;
const WEB1 = `quorate-guest-${NAMESPACE}.web1.service`;
const TINY = { driver: "QEMU", kernel: "tiny-vmlinux", initrd: "tiny-initrd", commandLine: "console=ttyS0 quiet" };
const ROOT = { name: "root", storageName: "trees", size: "64Mi" };

/** The host has the address 10.N.0.1 in VLAN N. */
const ADD_VLANS = `for vlan in 20 30; do
  bridge vlan add dev br0 vid $vlan self
  ip link add link br0 name vlan$vlan up type vlan id $vlan
  ip address add 10.$vlan.0.1/24 dev vlan$vlan
done`;

/** Restarts the keeper with a configuration that takes 16 s to read. Prints the id of the new process. */
const START_SLOWLY = `mv ${CONFIG_PATH} /run/keeper.json; mkfifo ${CONFIG_PATH}
systemctl restart --no-block ${UNIT_NAME}
exec 3>${CONFIG_PATH}
mv /run/keeper.json ${CONFIG_PATH}
systemctl show --value --property=MainPID ${UNIT_NAME}
sleep 16; cat ${CONFIG_PATH} >&3`;

/** TPM2_PCR_Extend of register 16, without its SHA-256 digest. On so slow a host, the firmware extends no register. */
const EXTEND_PCR = "80020000004100000182000000100000000940000009000000000000000001000b";

let host: KvmHost;
let client: KubeClient;

const sh = (script: string) => shell(host.machine, script);
const property = (unit: string, name: string) => sh(`systemctl show --value --property=${name} ${unit}`);
const until = <T>(what: string, check: () => Promise<T>) => waitFor(check, STEP_MS, what, { intervalMs: 3_000 });
const isTrue = (type: string) => (object: Parameters<typeof findCondition>[0]) =>
  findCondition(object, type)?.status === "True";

function untilObject<T extends KubeObject>(type: ResourceType<T>, name: string, holds: (object: T) => boolean) {
  return until(`${type.kind} ${name}`, async () => {
    const object = await client.get(type, { namespace: NAMESPACE, name });
    return object !== undefined && holds(object) && object;
  });
}

async function apply(kind: string, name: string, spec: object): Promise<void> {
  const input = JSON.stringify({ apiVersion: API_VERSION, kind, metadata: { name, namespace: NAMESPACE }, spec });
  await host.api.kubectl(["apply", "-f", "-"], { input });
}

/** @param values by their path in the spec of web1 */
async function edit(values: Record<string, unknown>): Promise<void> {
  const patch = Object.entries(values).map(([path, value]) => ({ op: "add", path: `/spec/${path}`, value }));
  await host.api.kubectl(["patch", "guest", "web1", "-n", NAMESPACE, "--type=json", "-p", JSON.stringify(patch)]);
}

/** The agent is frozen meanwhile, because it takes half of the emulated processor. */
async function inWeb1(line: string): Promise<string> {
  await sh("systemctl freeze quorate-agent");
  try {
    return await inGuest(host.machine, "web1", line);
  } finally {
    await sh("systemctl thaw quorate-agent");
  }
}

async function vhostThreads(): Promise<number> {
  return Number(await sh(`cat /proc/${await property(WEB1, "MainPID")}/task/*/comm | grep -c ^vhost-`));
}

/** How long a successful command takes in web1, by its own clock. */
async function secondsOf(command: string): Promise<number> {
  const printed = await inWeb1(`time -f "took %e exit %x" ${command}`);
  return Number(/took (\S+) exit 0/.exec(printed)?.[1] ?? assert.fail(printed));
}

async function untilPetting(): Promise<void> {
  await until("the keeper to pet the watchdog", async () => {
    const { armed, quorate, petAgeMs } = await keeperOf(host.machine).status();
    return armed && quorate && petAgeMs !== undefined;
  });
}

/** Causes a fault. @returns the seconds until the reset by the machine's own clock, and its console meanwhile */
async function untilReset(fault: string): Promise<{ seconds: number; shown: string }> {
  const { machine } = host;
  const earlier = readFileSync(machine.console).length;
  const cause = `${fault}; while read now idle </proc/uptime; do echo "up $now s"; sleep 1; done >/dev/ttyS0`;
  assert.notEqual(await machine.resetAfter({ cause }, STEP_MS), undefined, "no reset");
  const shown = readFileSync(machine.console, "latin1").slice(earlier);
  const times = [...shown.matchAll(/^up (\S+) s/gm)].map(([, time]) => Number(time));
  return { seconds: Math.round(Math.max(...times) - Math.min(...times)), shown };
}

describe("the agent on a host with KVM", { skip }, () => {
  const made = new AsyncDisposableStack();
  before(async () => {
    host = await startKvmHost(made, console.log);
    client = KubeClient.fromKubeconfig(host.api.kubeconfig);
  });
  afterEach(async (t) => {
    if (!("passed" in t) || t.passed) return;
    console.log((await host.api.kubectl(["get", "clusternodes,guests,guestsnapshots", "-A", "-o", "yaml"])).stdout);
    console.log(await sh("journalctl --lines=80 --exclude-identifier=qemu-ga").catch(String));
  });
  after(() => made.disposeAsync());

  it("forms a cluster, and reports KVM", async () => {
    await apply("Cluster", "lab", {
      links: [{ network: NETWORK.prefix }],
      storages: [{ name: "trees", type: "Btrfs", path: STORAGE_PATH }],
      tokenMilliseconds: 10_000,
      ha: { watchdogTimeoutSeconds: WATCHDOG_SECONDS },
    });
    await apply("ClusterNode", NODE, {});
    await untilObject(CLUSTERS, "lab", isTrue("Quorate"));
    await untilObject(CLUSTER_NODES, NODE, isTrue("StoragesAvailable"));
    const { status } = await untilObject(
      CLUSTER_NODES,
      NODE,
      (node) => node.status?.machines?.accelerator !== undefined,
    );
    assert.equal(status?.machines?.accelerator, "KVM");
    assert.equal(status.agent?.mode, "SystemdUnit");
    assert.equal(await sh("sysctl -n kernel.panic"), "10");
    for (const unit of ["quorate-agent", UNIT_NAME]) assert.equal(await property(unit, "DropInPaths"), "");
  });

  it("runs a confined machine under HA, with KVM and vhost-net", async () => {
    await apply("Guest", "web1", {
      resources: { memory: "128Mi", cpuWeight: 70 },
      machine: { ...TINY, image: "tiny", hotPlug: "Enabled", networks: [{ name: "lan", bridge: "br0", vlan: 20 }] },
      volumes: [ROOT],
    });
    await apply("HAResource", "web1", { state: "Started" });
    await untilObject(GUESTS, "web1", ({ status }) => status?.state === "Running");
    // Its constant writes would take most of the emulated processor.
    await inGuest(host.machine, "web1", "killall -STOP witness");
    assert.match(await inWeb1("dmesg | grep Hypervisor"), /Hypervisor detected: KVM/);
    const process = await sh(`cat /proc/${await property(WEB1, "MainPID")}/status`);
    for (const line of [/^Name:\tqemu/m, /^Uid:\t[1-9]/m, /^CapEff:\t0+$/m, /^Seccomp:\t2$/m])
      assert.match(process, line);
    assert.equal(await vhostThreads(), 1);
  });

  it("connects a card to its VLAN only, also after an edit", async () => {
    await sh(ADD_VLANS);
    await inWeb1("killall udhcpc; for n in 20 30; do ip address add 10.$n.0.2/24 dev eth0; done");
    const reached = () => sh("for n in 20 30; do if ping -c1 -w5 10.$n.0.2 >&2; then echo $n; fi; done");
    assert.equal(await until("an answer", async () => (await reached()) || false), "20");
    await edit({ "machine/networks/0/vlan": 30 });
    await until("answers in VLAN 30 only", async () => (await reached()) === "30");
  });

  it("limits the CPU weight, the disk and both directions of the card", async (t) => {
    const weight = () => sh(`cat /sys/fs/cgroup/quorate.slice/*/${WEB1}/cpu.weight`);
    assert.equal(await weight(), "70");
    await sh("systemd-run socat -U TCP-LISTEN:9000,fork OPEN:/dev/zero,readbytes=1000000");
    await sh("systemd-run socat -u TCP-LISTEN:9001,fork OPEN:/dev/null");
    const limits = { bandwidth: "125k" };
    await edit({ "resources/cpuWeight": 30, "volumes/0/limits": limits, "machine/networks/0/limits": limits });
    await until("the limits", async () => (await weight()) === "30" && /ingress/.test(await sh("tc qdisc")));
    // Each moves a megabyte, which takes 8 s less the permitted burst.
    for (const command of [
      "nc 10.30.0.1 9000 -e dd of=/tmp/megabyte",
      "nc 10.30.0.1 9001 -e dd if=/tmp/megabyte bs=1M",
      "dd if=/dev/vda of=/dev/null bs=64k count=16 iflag=direct",
    ]) {
      const seconds = await secondsOf(command);
      t.diagnostic(`${command}: ${seconds} s`);
      assert.ok(seconds > 5, `${command} took only ${seconds} s`);
    }
    // Emulation alone can be that slow, so the counters must show that each megabyte went through a limit.
    assert.equal((await sh("tc -s qdisc")).match(/tbf .* rate 1Mbit .*\n Sent \d{7} bytes/g)?.length, 2);
  });

  it("hot-plugs a disk and a card", async () => {
    const pid = await property(WEB1, "MainPID");
    await edit({
      "volumes/-": { ...ROOT, name: "extra" },
      "machine/networks/-": { name: "second", bridge: "br0", vlan: 20 },
    });
    await untilObject(GUESTS, "web1", ({ status }) => status?.volumes?.filter(({ unused }) => !unused).length === 2);
    await inGuest(host.machine, "web1", "until [ -b /dev/vdb -a -e /sys/class/net/eth1 ]; do sleep 5; done");
    assert.equal(await inWeb1("cat /sys/block/vdb/serial"), "extra");
    await inWeb1("ip address flush dev eth0; ip address add 10.20.0.3/24 dev eth1; ip link set eth1 up");
    await until("the new card to answer", () => sh("ping -c1 -w5 10.20.0.3"));
    assert.equal(await vhostThreads(), 2);
    assert.equal(await property(WEB1, "MainPID"), pid);
  });

  it("takes a btrfs snapshot of the running machine", async () => {
    const write = (text: string) => inWeb1(`echo ${text} | dd of=/dev/vdb conv=fsync`);
    await write("older");
    await apply("GuestSnapshot", "first", { guestName: "web1" });
    const { status } = await untilObject(GUEST_SNAPSHOTS, "first", isTrue("Ready"));
    assert.equal(status?.consistency, "Crash");
    await write("newer");
    const versions = await sh(`find ${STORAGE_PATH} -path '*extra*' -name '*.raw' -exec head -qc6 {} + | sort`);
    assert.equal(versions, "newer\nolder");
  });

  it("arms Intel's watchdog, whose timeout counts twice", async () => {
    const node = await untilObject(CLUSTER_NODES, NODE, ({ status }) => status?.watchdog?.armed === true);
    assert.equal(node.status?.watchdog?.identity, "iTCO_wdt");
    assert.equal(node.status.watchdog.timeoutSeconds, WATCHDOG_SECONDS);
    const { status } = await untilObject(CLUSTERS, "lab", (cluster) => cluster.status?.timings !== undefined);
    assert.equal(status?.timings?.watchdog?.milliseconds, 2 * WATCHDOG_SECONDS * 1020);
  });

  it("boots a machine with the settings for Windows and a TPM", async () => {
    await apply("Guest", "win1", {
      runStrategy: "Always",
      resources: { memory: "128Mi" },
      machine: {
        ...TINY,
        image: "tiny",
        kernel: "uefi-vmlinuz",
        initrd: "uefi-initrd",
        operatingSystem: "Windows",
        tpm: "Enabled",
        networks: [{ name: "lan", bridge: "br0", model: "E1000e" }],
      },
      volumes: [ROOT, { ...ROOT, name: "data", bus: "SATA" }],
    });
    await untilObject(GUESTS, "win1", ({ status }) => status?.state === "Running");
    // The agent would slow this boot, and repair the faults of the following steps.
    await sh(`systemctl stop quorate-agent; systemctl freeze 'quorate-guest-${NAMESPACE}.web*'`);
    const extend = `echo ${EXTEND_PCR}${"0".repeat(64)} | xxd -r -p >/dev/tpm0; cat /sys/class/tpm/tpm0/pcr-sha256/16`;
    assert.equal(await inGuest(host.machine, "win1", extend), hash("sha256", Buffer.alloc(64)).toUpperCase());
    const pid = await property(`quorate-guest-${NAMESPACE}.win1`, "MainPID");
    assert.match(await sh(`cat /proc/${pid}/cmdline`), /hv-synic,hv-stimer/);
  });

  it("replaces a keeper that hangs", async () => {
    assert.equal(await property(UNIT_NAME, "NRestarts"), "0");
    // The guests would only slow the emulator.
    await sh("systemctl freeze quorate.slice");
    await sh(`systemctl kill --signal=STOP ${UNIT_NAME}`);
    await until("the restart", async () => (await property(UNIT_NAME, "NRestarts")) === "1");
    await untilPetting();
  });

  it("waits for a keeper whose start takes longer than the limit for a hang", async () => {
    assert.equal(await property(UNIT_NAME, "WatchdogUSec"), "15s");
    const pid = await sh(START_SLOWLY);
    await untilPetting();
    assert.equal(await property(UNIT_NAME, "MainPID"), pid);
  });

  it("is reset by the keeper, before the watchdog's second expiry", async (t) => {
    // A restore does not set the TSC back, so the keeper would be overdue at once.
    await sh("echo acpi_pm >/sys/devices/system/clocksource/clocksource0/current_clocksource");
    await host.machine.save("armed");
    const { seconds, shown } = await untilReset("systemctl kill --signal=STOP corosync");
    t.diagnostic(`reset after ${seconds} s`);
    assert.match(shown, /sysrq: Resetting/);
    assert.equal(host.machine.hasWatchdogFired, false);
    assert.equal(Math.round(seconds / WATCHDOG_SECONDS), 1);
  });

  it("is reset at the watchdog's second expiry when the keeper cannot start", async (t) => {
    await host.machine.restore("armed");
    const { seconds } = await untilReset(`rm ${CONFIG_PATH}; systemctl kill --signal=KILL ${UNIT_NAME}`);
    t.diagnostic(`reset after ${seconds} s`);
    assert.equal(host.machine.hasWatchdogFired, true);
    assert.equal(Math.round(seconds / WATCHDOG_SECONDS), 2);
  });
});
