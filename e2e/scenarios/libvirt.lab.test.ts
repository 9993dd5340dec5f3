/** A domain of libvirt under HA. n1 and n2 have libvirt, and n3 has none. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LIBVIRT_PACKAGES, SET_UP_LIBVIRT } from "../../agent/guests/drivers/libvirt/testing/index.ts";
import { findCondition, type GuestSnapshot } from "../../crds/index.ts";
import { type Lab, type LabHost, whyNoLab } from "../lab/index.ts";
import { RecordClient } from "./live-clients.ts";
import { beginMove, installLiveCluster, PATIENCE_MS, untilMoveEnds } from "./live-guest.ts";
import { sceneOf } from "./scene.ts";
import { explainFailures, stop, until } from "./web1.ts";

const NAME = "ledger";
const DOMAIN = `quorate-lab.${NAME}`;
const IMAGES = "/var/lib/quorate/images";

const XML = `<domain type='kvm'>
  <name>ledger</name><memory unit='MiB'>96</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type>
    <kernel>${IMAGES}/tiny-vmlinux</kernel><initrd>${IMAGES}/tiny-initrd</initrd><cmdline>console=ttyS0 quiet</cmdline></os>
  <features><acpi/></features>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type='file'><source file='/var/lib/libvirt/images/ledger.qcow2'/><target dev='vda' bus='virtio'/></disk>
    <interface type='bridge'><source bridge='br0'/><model type='virtio'/></interface>
  </devices>
</domain>`;

/** The packages of Debian 13 start their services. */
const STOP_LIBVIRT = "systemctl stop 'libvirtd*' 'virtlogd*'; rm -f /run/libvirt/*-sock*";

/** Without the system bus: a container has no systemd-machined. */
const START_LIBVIRT = `cat >${IMAGES}/ledger.xml
${SET_UP_LIBVIRT}
for daemon in virtlogd libvirtd; do
  printf '%s\\n' '[Service]' "ExecStart=/usr/sbin/$daemon" 'KillMode=process' 'Environment=DBUS_SYSTEM_BUS_ADDRESS=unix:path=/none' \\
    '[Install]' 'WantedBy=multi-user.target' >/etc/systemd/system/$daemon.service
done
systemctl enable --quiet --now virtlogd libvirtd
sync`;

const virsh = (host: LabHost, line: string) =>
  host.output("virsh", ["-q", "-c", "qemu:///system", line], { timeoutMs: PATIENCE_MS });

async function install(lab: Lab) {
  const startLibvirt = async (host: LabHost) => {
    await host.run("sh", ["-ec", START_LIBVIRT], { input: XML });
    await until("libvirtd", () => virsh(host, "capabilities").then(Boolean, () => false), PATIENCE_MS);
  };
  await lab.host("n3").run("sh", ["-ec", STOP_LIBVIRT]);
  const [installed] = await Promise.all([installLiveCluster(lab), ...lab.hosts.slice(0, 2).map(startLibvirt)]);
  return installed;
}

describe("a domain of libvirt", { skip: whyNoLab() ?? false }, () => {
  const options = { hosts: 3, packages: LIBVIRT_PACKAGES };
  const scene = sceneOf("libvirt", install, options);
  explainFailures(() => scene().installed, "guests,haresources,migrations,replicationjobs");
  let address: string;

  async function move(targetNodeName: string) {
    const { installed } = scene();
    const ended = await untilMoveEnds(installed, await beginMove(installed, { guestName: NAME, targetNodeName }));
    return { ...ended.status, message: findCondition(ended, "Succeeded")?.message };
  }

  it("starts with Quorate's volumes, has a console, and is replicated", async () => {
    const { installed, lab } = scene();
    const metadata = { name: NAME };
    const spec = {
      initialNodeName: "n1",
      resources: { memory: "96Mi" },
      machine: {
        driver: "Libvirt",
        xml: "ledger.xml",
        image: "tiny-agent",
        agent: "Enabled",
        freezeTimeoutSeconds: 20,
      },
      volumes: [
        { name: "vda", storageName: "trees", size: "64Mi" },
        { name: "records", storageName: "trees", size: "16Mi" },
      ],
    };
    await installed.apply({ kind: "Guest", metadata, spec }, { kind: "HAResource", metadata });
    await installed.untilRunning(NAME, PATIENCE_MS, "n1");
    assert.equal((await virsh(lab.host("n1"), "list --transient --name")).trim(), DOMAIN);
    address = await installed.addressOf(lab.host("n1"), NAME, PATIENCE_MS);
    assert.match(await installed.plugin("logs", NAME), /READY/);
    const job = { guestName: NAME, targetNodeName: "n2", schedule: "sun 03:00" };
    await installed.apply({ kind: "ReplicationJob", metadata: { name: `${NAME}.n2` }, spec: job });
    await installed.replicate(`${NAME}.n2`, PATIENCE_MS);
  });

  it("reports its address and freezes its file systems through its guest agent", async () => {
    const { installed } = scene();
    await until("its address", async () => (await installed.guest(NAME)).status?.addresses?.[0] === address);
    await installed.plugin("snapshot", "create", NAME, "first");
    assert.equal((await installed.get<GuestSnapshot>("guestsnapshot", "first")).status?.consistency, "Frozen");
  });

  it("moves live with a client that writes, but not to the node without libvirt", async (t) => {
    const { lab } = scene();
    const { client, found } = await RecordClient.connect(lab, address);
    using _ = client;
    const refused = await move("n3");
    assert.deepEqual([refused.state, /has no libvirt/.test(refused.message)], ["Failed", true], refused.message);
    const moved = await move("n2");
    assert.deepEqual([moved.state, moved.mode], ["Succeeded", "Live"], moved.message);
    t.diagnostic(moved.message);
    await client.writesOn();
    const { acknowledged } = client;
    const now = await client.check();
    assert.equal(now.boot, found.boot, "it has not booted again");
    for (const last of now.last) assert.ok(last >= acknowledged, `the records end at ${last} of ${acknowledged}`);
    assert.equal((await virsh(lab.host("n1"), "list --all --name")).trim(), "");
  });

  it("fails over with its records, and its old host does not start it although somebody has set autostart", async () => {
    const { installed, lab, watch } = scene();
    const source = lab.host(await installed.untilRunning(NAME, PATIENCE_MS));
    const other = source.name === "n1" ? "n2" : "n1";
    const { client, found } = await RecordClient.connect(lab, address);
    using _ = client;
    const job = async () => (await installed.jobs()).find(({ status }) => status?.sourceNodeName === source.name);
    await until("the job to turn", async () => (await job()) !== undefined, PATIENCE_MS);
    await client.writesOn();
    const { acknowledged } = client;
    await installed.replicate((await job()).metadata.name, PATIENCE_MS);

    // The agent would remove the definition within seconds.
    await source.freeze("/quorate.mjs agent/");
    await source.run("sh", [
      "-ec",
      `virsh dumpxml ${DOMAIN} | virsh define /dev/stdin; virsh autostart ${DOMAIN}; sync`,
    ]);
    await source.powerOff();
    await installed.untilRunning(NAME, PATIENCE_MS, other);
    const after = await RecordClient.connect(lab, address);
    after.client[Symbol.dispose]();
    assert.notEqual(after.found.boot, found.boot);
    for (const last of after.found.last)
      assert.ok(last >= acknowledged, `the records end at ${last} of ${acknowledged}`);

    await source.powerOn();
    const log = () => source.output("cat", [`/var/log/libvirt/qemu/${DOMAIN}.log`]).catch(() => "");
    await until("the autostart to fail", async () => /shutting down, reason=failed/.test(await log()), PATIENCE_MS);
    assert.equal((await installed.guest(NAME)).status?.nodeName, other);
    assert.equal(watch.most, 1);
  });

  it("shuts itself down when it is stopped", async () => {
    await stop(scene().installed, NAME);
    assert.match(await scene().installed.plugin("logs", NAME), /STOPPED/);
  });
});
