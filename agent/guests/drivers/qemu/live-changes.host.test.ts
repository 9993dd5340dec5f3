/** Limits, cards, disks and CDs of a running machine, on real QEMU. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, afterEach, before, describe, test } from "node:test";
import { fc } from "../../../../lib/testing/properties.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { machineHost, tinyImages, tinyMachine } from "../testing/machine-host.ts";
import { MIB, testMachine } from "../testing/machines.ts";

const skip = process.getuid?.() !== 0 ? "needs root" : !existsSync("/usr/bin/qemu-system-x86_64") && "needs QEMU";
const IMAGES = "/var/lib/quorate/images";
const lan = { name: "lan", bridge: "br0" };
const machine = (spec, more = {}) => testMachine({ memoryBytes: 16 * MIB, spec, ...more });
const withSpec = (guest, spec) => ({ ...guest, spec: { ...guest.spec, ...spec } });
const disk = (volume, more = {}) => ({ storage: "pool", vmid: 100, volume, sizeBytes: MIB, ...more });
const cdsOf = ({ spec: { cdDrives = [] } }) =>
  Object.fromEntries(cdDrives.filter(({ image }) => image).map(({ name, image }) => [name, `${IMAGES}/${image}`]));

let n1, n2;

/** @returns the guest with its hardware */
async function start(node, guest) {
  const cds = cdsOf(guest);
  let hardware;
  const beforeLaunch = async (chosen) => {
    hardware = chosen;
  };
  await node.guests.start(guest, { disks: await node.disks(guest), media: { cds }, beforeLaunch });
  return withSpec(guest, { hardware });
}

async function attach(node, guest, name) {
  const made = (await node.disks(guest)).find(({ volume }) => volume === name);
  await node.guests.hotPlug(guest).attach(guest, made);
}

/** As the agent does, until nothing is pending. @returns the guest with its hardware */
async function settle(node, wanted, meanwhile = async () => {}) {
  let guest = wanted;
  const isSettled = async () => {
    const { hardware = guest.spec.hardware, pendingChanges, obstacle, volumes } = await node.guests.reconcile(guest);
    guest = withSpec(guest, { hardware });
    if (obstacle !== undefined) assert.equal(obstacle.reason, "DeviceNotReleased", obstacle.message);
    for (const volume of volumes?.remove ?? []) await node.guests.hotPlug(guest).detach(guest, volume);
    for (const volume of volumes?.add ?? []) await attach(node, guest, volume);
    await meanwhile();
    return pendingChanges.length === 0;
  };
  await until("the changes", isSettled, 120_000);
  return guest;
}

/** What a guest's ACPI does when it is asked for a device, by the ports of QEMU's docs/specs/acpi_pci_hotplug. */
async function releaseDevices(node) {
  const port = (line) => node.qmp("human-monitor-command", { "command-line": line });
  await port(`o/w 0xcd0 ${await node.qmp("qom-get", { path: "bridge/bridge", property: "acpi-pcihp-bsel" })}`);
  const asked = Number((await port("i/w 0xcc4")).split("=")[1]);
  for (let slot = 1; slot < 31; slot++) if (asked & (1 << slot)) await port(`o/w 0xcc8 ${1 << slot}`);
}

/** What QEMU and the host have, whatever the names of the taps. */
async function observed(node) {
  const devices = (await node.qmp("qom-list", { path: "/machine/peripheral" })).filter(({ name }) => name !== "type");
  const seen = {};
  for (const { name: path, type } of devices) {
    const get = (property) => node.qmp("qom-get", { path, property });
    seen[path] = [type];
    if (path.startsWith("volume-"))
      for (const property of ["parent_bus", type.includes("scsi") ? "scsi-id" : "addr", "serial", "drive", "werror"])
        seen[path].push(await get(property));
    if (!path.startsWith("network-")) continue;
    const tap = await get("netdev");
    const limits = `{ tc qdisc show dev ${tap}; tc filter show dev ${tap} ingress; } | grep -o 'rate [^ ]*\\|Redirect'`;
    const link = await node.sh(`readlink /sys/class/net/${tap}/master; ${limits} || true`);
    seen[path].push(await get("parent_bus"), await get("addr"), await get("mac"), link);
  }
  // QEMU knows a disk that it got while it ran only by its descriptor.
  const drives = (await node.qmp("query-block"))
    .map(({ qdev, inserted: { file, cache, detect_zeroes, image, bps, iops_wr }, tray_open }) =>
      qdev.includes("volume-")
        ? [qdev, cache.direct, detect_zeroes, image["virtual-size"], bps, iops_wr]
        : [qdev, file, tray_open],
    )
    .sort();
  const taps = await node.sh("ls /sys/class/net | grep -c ^q || true");
  return { seen, drives, taps, open: await openDisks(node) };
}

/** The volumes whose files QEMU has open. */
async function openDisks(node) {
  const [{ pid }] = await node.guests.states([testMachine()]);
  const files = await node.sh(`readlink /proc/${pid}/fd/* || true`);
  return [...files.matchAll(/vm-100-(\w+)/g)].map(([, volume]) => volume).sort();
}

async function migrate(from, to, guest, meanwhile = async () => {}) {
  const signal = AbortSignal.timeout(300_000);
  using source = await from.guests.live.begin(guest, () => ({ copied: [], whole: guest.volumes }), signal);
  await meanwhile();
  await from.guests.live.reserve(guest);
  const cds = cdsOf(source.machine.definition);
  const options = { disks: await to.disks(guest), media: { cds } };
  const target = await to.guests.live.receive(source.machine, guest.volumes, options);
  let sent = 0;
  const open = async (stream) => {
    const socket = await target.connect(stream);
    return (own) =>
      own
        .on("error", () => {})
        .on("data", ({ length }) => (sent += length))
        .pipe(socket)
        .pipe(own);
  };
  const relay = { open, sentBytes: () => sent };
  await source.copy({ relay, downtimeMs: 5_000, longestPauseMs: 120_000, onProgress() {}, onStop() {}, signal });
  await target.completed(signal);
  await from.guests.live.finish(guest, async () => {});
  await to.guests.live.resume(guest, target);
}

describe("a running machine", { skip }, () => {
  before(async () => {
    [n1, n2] = await Promise.all([1, 2].map(() => machineHost(tinyImages())));
    for (const node of [n1, n2]) await node.sh(`cd ${IMAGES}; truncate -s 1M a; truncate -s 2M b`);
  });
  afterEach(async () => {
    for (const node of [n1, n2]) {
      await node.guests.stop(testMachine(), { timeoutSeconds: 0 });
      assert.equal(await node.sh("rm -rf /run/pool/*; echo $(ls /sys/class/net | grep ^q)"), "");
    }
  });
  after(() => Promise.all([n1, n2].map((node) => node?.[Symbol.asyncDispose]())));

  test("gets its limits, has them again after a hold of its writes, and loses them by the next agent", async () => {
    const volumes = ["root", "data"].map((volume) => ({ storage: "pool", vmid: 100, volume, sizeBytes: MIB }));
    const plain = await start(
      n1,
      machine({ networks: [lan] }, { volumes: [volumes[0], { ...volumes[1], bus: "SCSI" }] }),
    );
    const [root, data] = plain.volumes;
    const limited = {
      ...withSpec(plain, { networks: [{ ...lan, limits: { bandwidth: "1M" } }] }),
      volumes: [
        { ...root, limits: { bandwidth: "10M" } },
        { ...data, limits: { writeIops: 50 } },
      ],
      cpuWeight: 30,
      hasLimits: true,
    };
    const limits = async (agent, guest) => {
      assert.deepEqual(await agent.reconcile(guest), { pendingChanges: [], addresses: [] });
      return [
        (await n1.qmp("query-block")).map(({ inserted: { bps, bps_wr, iops_wr } }) => [bps, bps_wr, iops_wr]).join(" "),
        await n1.sh(
          "echo $(tc qdisc | grep -o 'rate [^ ]*'; tc filter show dev q100n0 ingress | grep -o 'Redirect[^)]*')",
        ),
        n1.host.calls.findLast((call) => call.includes("set-property"))?.at(-1),
      ];
    };
    assert.deepEqual(await limits(n1.guests, plain), ["0,0,0 0,0,0", "", undefined]);
    const inEffect = ["10000000,0,0 0,0,50", "rate 8Mbit rate 8Mbit Redirect to device q100i0", "CPUWeight=30"];
    assert.deepEqual(await limits(n1.guests, limited), inEffect);
    const releaseWrites = await n1.guests.live.holdWrites(plain);
    await releaseWrites().catch(() => {});
    assert.deepEqual(await limits(n1.guests, limited), inEffect);
    assert.deepEqual(await limits(n1.agent(), plain), ["0,0,0 0,0,0", "", "CPUWeight="]);
    assert.deepEqual(await limits(n1.agent(), limited), inEffect);
  });

  test("keeps what it has when a change fails, and says why", async () => {
    const cdDrives = [{ name: "cd", image: "a" }];
    const guest = await start(n1, machine({ hotPlug: "Enabled", networks: [lan], cdDrives }));
    await n1.sh("ip link add jumbo mtu 9000 type bridge");
    const before = await observed(n1);
    const restored = await n1.guests.reconcile(withSpec(guest, { networks: [] }), { keepsDevices: true });
    assert.match(restored.obstacle.message, /"lan" is not removed: the Guest.s spec is older/);
    for (const [spec, cause] of [
      [{ networks: [{ ...lan, bridge: "br9" }] }, /"lan" stays where it is: .*no bridge br9/],
      [{ networks: [{ ...lan, bridge: "jumbo" }] }, /MTU of 1500/],
      [{ networks: [{ ...lan, vlan: 7 }] }, /vlan_filtering/],
      [{ networks: [lan, { name: "wan", bridge: "br9" }] }, /"wan" is not added: .*no bridge br9/],
      [{ networks: [lan, { name: "wan", bridge: "br0", slot: 1 }] }, /network.lan is in its slot/],
      [{ cdDrives: [{ name: "cd", image: "none" }] }, /"cd" does not get its image: .*No such file/],
      [{ networks: [] }, /waiting for the guest to release the card of network "lan"/],
    ]) {
      const { obstacle, pendingChanges, fault } = await n1.guests.reconcile(withSpec(guest, spec));
      assert.match(obstacle.message, cause);
      assert.deepEqual([pendingChanges.length, fault, await observed(n1)], [1, undefined, before]);
    }
  });

  test("keeps a disk until the guest releases it, and leaves other changes of volumes to a restart", async () => {
    const bare = await start(n1, machine({ hotPlug: "Enabled" }, { volumes: [disk("root")] }));
    const withDisks = (...volumes) => ({ ...bare, volumes });
    const [before, hotPlug] = [await observed(n1), n1.guests.hotPlug(bare)];
    const guest = withDisks(disk("root"), disk("data"));
    // Only root can open it, as with each file that is outside the machine's view of the host.
    await n1.sh("truncate -s 1M /run/pool/vm-100-data; chmod 600 /run/pool/vm-100-data");
    const data = { volume: "data", path: "/run/pool/vm-100-data", direct: false };
    await assert.rejects(hotPlug.attach(guest, { ...data, path: "/run/pool/none" }), /no such file/);
    await assert.rejects(hotPlug.attach(guest, { ...data, device: [1, 1] }), /device/);
    assert.deepEqual([await observed(n1), (await n1.guests.reconcile(bare)).pendingChanges], [before, []]);

    await hotPlug.attach(guest, data);
    const write = 'qemu-io -d /machine/peripheral/volume-data/virtio-backend "write -P 65 0 512"';
    await n1.qmp("human-monitor-command", { "command-line": write });
    assert.equal(await n1.sh(`head -c3 ${data.path}`), "AAA");
    assert.deepEqual([await hotPlug.detach(bare, "data"), await openDisks(n1)], [false, ["data", "root"]]);
    await releaseDevices(n1);
    await assert.rejects(n1.guests.live.describe(bare), /volume.data is being added or removed/);
    await until("the release", () => n1.agent().hotPlug(bare).detach(bare, "data"));
    assert.deepEqual(await observed(n1), before);

    const changes = async (wanted) => {
      const { volumes, pendingChanges } = await n1.guests.reconcile(wanted);
      return [volumes && [...volumes.add, ...volumes.remove], pendingChanges];
    };
    for (const cold of [
      withDisks(disk("root"), disk("data", { bus: "SATA" })),
      withDisks(disk("root"), disk("data", { bootOrder: 1 })),
      withDisks(disk("other")),
    ])
      assert.deepEqual(await changes(cold), [[], ["volumes"]]);
    await n1.sh("sed -i s/followsSpec/other/ /run/quorate/started/lab.web1.json");
    assert.deepEqual(await changes(guest), [[], ["volumes"]]);
  });

  test("switches its disks to other files with every write, and still migrates live", async () => {
    const volumes = [
      disk("root", { limits: { writeIops: 5000 } }),
      disk("data", { bus: "SCSI" }),
      disk("old", { readOnly: true }),
    ];
    const guest = await start(n1, machine({ hotPlug: "Enabled" }, { volumes, hasLimits: true }));
    await n1.guests.reconcile(guest);
    const [before, signal] = [await observed(n1), AbortSignal.timeout(120_000)];
    const devices = { root: "volume-root/virtio-backend", data: "volume-data" };
    let written = "";
    const write = async (letter) => {
      const line = `"write -P ${letter.charCodeAt(0)} ${written.length * 4096} 4096"`;
      for (const device of Object.values(devices))
        await n1.qmp("human-monitor-command", { "command-line": `qemu-io -d /machine/peripheral/${device} ${line}` });
      written += letter;
    };
    const letters = (node, folder) => node.sh(`cat ${folder}/vm-100-* | tr -d '\\0' | tr -s A-Z`);
    const mirrorTo = async (id, heldFrom?) => {
      await n1.sh(`mkdir /run/pool/${id}; cd /run/pool/${id}; truncate -s 1M vm-100-root vm-100-data vm-100-old`);
      const mirrors = await n1.guests.switcher(guest).open(guest, id);
      await mirrors.hold(heldFrom ? ["root", "data", "old"] : [], signal);
      if (heldFrom) await n1.sh(`cp ${heldFrom}/vm-100-* /run/pool/${id}`).then(() => write("H"));
      await mirrors.start(volumes.map(({ volume }) => ({ volume, path: `/run/pool/${id}/vm-100-${volume}` })));
      return mirrors;
    };
    const settled = async (id) => {
      const switcher = n1.agent().switcher(guest);
      const isSwitched = await switcher.settle(guest, id);
      await switcher.resume(guest, {});
      assert.deepEqual([(await n1.qmp("query-status")).status, await observed(n1)], ["running", before]);
      return isSwitched;
    };

    await write("A");
    {
      using cancelled = await mirrorTo("a");
      await write("B");
      await cancelled.drain(signal);
      assert.equal(await letters(n1, "/run/pool/a"), "ABAB");
    }
    assert.equal(await settled("a"), false);
    for (const [id, heldFrom] of [["b"], ["c", "/run/pool/b"]]) {
      {
        using mirrors = await mirrorTo(id, heldFrom);
        await write("C");
        await mirrors.switchOver(signal);
      }
      assert.equal(await settled(id), true);
      await write("D");
      const readOnly = (await n1.qmp("query-block")).filter(({ inserted }) => inserted?.ro);
      assert.match(readOnly.map(({ qdev }) => qdev).join(), /^[^,]*volume-old[^,]*$/);
      assert.equal(await letters(n1, `/run/pool/${id}`), written + written);
    }
    assert.deepEqual([await letters(n1, "/run/pool/a"), await letters(n1, "/run/pool/b")], ["ABAB", "ABCDHCABCDHC"]);

    await migrate(n1, n2, guest);
    assert.equal(
      await n2.sh("cat $(find /run/pool -type f -size +1000k) | tr -d '\\0' | tr -s A-Z"),
      written + written,
    );
  });

  test("changes bridge and CD without hotPlug, unless an earlier release has started it", async () => {
    const guest = await start(n1, machine({ networks: [lan], cdDrives: [{ name: "cd", image: "a" }] }));
    const pending = async (spec) => (await n1.guests.reconcile(withSpec(guest, spec))).pendingChanges;
    assert.deepEqual(
      await pending({ networks: [{ ...lan, bridge: "br1" }], cdDrives: [{ name: "cd", image: "b" }] }),
      [],
    );
    const changed = await observed(n1);
    assert.match(JSON.stringify(changed), /br1".*images.b"/);
    assert.deepEqual(await pending({ networks: [], cdDrives: [{ name: "cd", image: "b" }] }), ["machine.networks"]);
    await n1.sh("sed -i s/followsSpec/other/ /run/quorate/started/lab.web1.json");
    assert.deepEqual(await pending({}), ["machine.cdDrives", "machine.networks"]);
    assert.deepEqual(await observed(n1), changed);
  });

  test("ejects the CD of an emptied or removed drive, migrates live without it, and takes another", async () => {
    const guest = await start(
      n1,
      machine({
        cdDrives: [
          { name: "one", image: "a" },
          { name: "two", image: "b" },
        ],
      }),
    );
    const pending = async (node, ...cdDrives) =>
      (await node.guests.reconcile(withSpec(guest, { cdDrives }))).pendingChanges;
    const loaded = async (node) =>
      (await node.qmp("query-block"))
        .filter(({ qdev }) => qdev.startsWith("cd-"))
        .map(({ inserted }) => inserted?.file);
    assert.deepEqual(await pending(n1, { name: "one" }, { name: "two", image: "b" }), []);
    assert.deepEqual(await loaded(n1), [undefined, `${IMAGES}/b`]);
    assert.deepEqual(await pending(n1, { name: "one" }), ["machine.cdDrives"]);
    assert.deepEqual((await n1.guests.live.describe(guest)).sizes, {});
    await migrate(n1, n2, guest);
    assert.deepEqual(await pending(n2, { name: "one", image: "b" }, { name: "two" }), []);
    assert.deepEqual(await loaded(n2), [`${IMAGES}/b`, undefined]);
  });

  test("gives a hot-plugged disk a serial number of its own", async () => {
    const [a, b] = ["a", "b"].map((end) => disk(`postgres-tablespace-${end}`));
    const guest = await start(n1, machine({ hotPlug: "Enabled" }, { volumes: [a] }));
    await settle(n1, { ...guest, volumes: [a, b] });
    const serial = ({ volume }) => n1.qmp("qom-get", { path: `volume-${volume}`, property: "serial" });
    assert.equal(await serial(a), "postgres-tablespace-");
    assert.match(await serial(b), /^postgres-ta_/);
  });

  test("migrates live from and to a release that offers S3, and has its target relax connection tracking", async (t) => {
    const run = n1.host.run.bind(n1.host);
    const withS3 = (args) => args.map((word) => word.replace("disable_s3=1", "disable_s3=0"));
    t.mock.method(n1.host, "run", (command, args, options) => run(command, withS3(args), options));
    const sysctls = "/proc/sys/net";
    const liberal = `${sysctls}/netfilter/nf_conntrack_tcp_be_liberal`;
    await n2.sh(`mount -t tmpfs sysctls ${sysctls}; cd ${sysctls}; mkdir bridge netfilter
      echo 1 >bridge/bridge-nf-call-iptables; echo 0 >${liberal}`);
    t.after(() => n2.sh(`umount ${sysctls}`));
    const guest = await start(n1, machine({ networks: [lan] }));
    for (const [from, to, setting] of [
      [n1, n2, "disable_s3=1"],
      [n2, n1, "disable_s3=0"],
    ]) {
      await migrate(from, to, guest);
      const [{ state, pid }] = await to.guests.states([guest]);
      assert.deepEqual([state, await to.sh(`grep -ao disable_s3=. /proc/${pid}/cmdline`)], ["Running", setting]);
    }
    assert.equal(await n2.sh(`cat ${liberal}`), "1");
  });

  test("equals one that is started from its spec after any hot changes, and migrates live", async () => {
    const someOf = (devices, settings) =>
      fc.subarray(devices).chain((some) => fc.tuple(...some.map((one) => settings.map((set) => ({ ...one, ...set })))));
    const limits = (...more) => fc.constantFrom(undefined, { bandwidth: "1M" }, { bandwidth: "10M" }, ...more);
    const spec = fc.record({
      networks: someOf(
        ["a", "b", "c", "d"].map((name) => ({ name })),
        fc.record({ bridge: fc.constantFrom("br0", "br1"), limits: limits() }),
      ),
      cdDrives: fc.constantFrom("a", "b").map((image) => [{ name: "cd", image }]),
      disks: someOf(
        [disk("v1"), disk("s1", { bus: "SCSI" }), disk("v2"), disk("s2", { bus: "SCSI" })],
        fc.record({ limits: limits({ writeIops: 50 }) }),
      ),
    });
    const edited = (guest, { disks, ...spec }) => ({
      ...withSpec(guest, spec),
      volumes: [disk("root"), ...disks],
      hasLimits: [...disks, ...spec.networks].some(({ limits }) => limits) || undefined,
    });
    const holds = async ([first, ...later]) => {
      let guest = await start(n1, edited(machine({ hotPlug: "Enabled" }), first));
      for (const next of later) guest = await settle(n1, edited(guest, next), () => releaseDevices(n1));
      const changed = await observed(n1);
      const volumes = [...guest.volumes, disk("late")];
      const added = { ...withSpec(guest, { networks: [...guest.spec.networks, lan] }), volumes };
      await migrate(n1, n2, guest, async () => {
        await n1.guests.reconcile(added);
        await attach(n1, added, "late");
        assert.deepEqual(await observed(n1), changed, "a change waits for the end of a migration");
      });
      assert.deepEqual(await observed(await settle(n2, guest).then(() => n2)), changed);
      await n2.guests.stop(guest, { timeoutSeconds: 0 });
      assert.deepEqual((await start(n1, guest)).spec.hardware, guest.spec.hardware);
      // Limits are applied after the start.
      await n1.guests.reconcile(guest);
      assert.deepEqual(await observed(n1), changed);
      await n1.guests.stop(guest, { timeoutSeconds: 0 });
    };
    const specs = fc.array(spec, { minLength: 5, maxLength: 7 });
    await fc.assert(fc.property(specs, holds), { numRuns: 5, endOnFailure: true });
  });

  test("with Linux uses a new card and a new disk, also after a migration, and releases them", {
    skip: !tinyImages(),
  }, async () => {
    const without = await start(n1, tinyMachine({ hotPlug: "Enabled" }));
    await n1.untilBooted();
    const volumes = [...without.volumes, disk("data")];
    const guest = await settle(n1, { ...withSpec(without, { networks: [lan] }), volumes });
    await n1.inGuest("until [ -b /dev/vdb ]; do sleep 1; done; echo written | dd of=/dev/vdb conv=fsync");
    await n1.inGuest("until ip link set eth0 up; do sleep 1; done; ip address add 192.0.2.2/24 dev eth0");
    const pings = async (node) => {
      await node.sh("ip address add 192.0.2.1/24 dev br0");
      assert.match(await node.inGuest("ip neigh flush all; ping -c1 -W60 192.0.2.1"), /1 packets received/);
    };
    await pings(n1);
    await migrate(n1, n2, guest);
    await pings(n2);
    assert.equal(await n2.inGuest("echo 3 >/proc/sys/vm/drop_caches; head -c7 /dev/vdb"), "written");
    await settle(n2, { ...withSpec(guest, { networks: [] }), volumes: without.volumes });
    assert.equal(await n2.inGuest("echo $(ls /sys/class/net; ls /dev/vd?)"), "lo /dev/vda");
  });

  test("with Linux writes throughout repeated switches of its disks", {
    skip: !tinyImages(),
  }, async () => {
    const plain = tinyMachine({ hotPlug: "Enabled" });
    const limits = { writeIops: 500 };
    const volumes = [...plain.volumes, disk("lock"), disk("data", { limits })];
    const guest = await start(n1, { ...plain, volumes, hasLimits: true });
    await n1.guests.reconcile(guest);
    await n1.untilBooted();
    const record = "echo $i | dd of=/dev/vdc seek=$((i%2000)) conv=sync,fsync 2>/dev/null";
    await n1.inGuest(
      `i=0; (until [ -e /end ]; do ${record}; i=$((i+1)); done; echo $i >/count) >/dev/null 2>&1 & true`,
    );
    const [switcher, signal] = [n1.guests.switcher(guest), AbortSignal.timeout(300_000)];
    const sizes = await switcher.volumes(guest);
    for (const id of "abcdef") {
      const disks = [...sizes.keys()].map((volume) => ({ volume, path: `/run/pool/${id}-${volume}` }));
      for (const { volume, path } of disks) await n1.sh(`truncate -s ${sizes.get(volume)} ${path}`);
      {
        using mirrors = await switcher.open(guest, id);
        await mirrors.start(disks);
        const release = await n1.guests.quiesce(guest, "Pause");
        await mirrors.drain(signal).finally(release);
        await n1.inGuest("sleep 1");
        await mirrors.switchOver(signal);
      }
      assert.equal(await switcher.settle(guest, id), true);
      await switcher.resume(guest, {});
    }
    const count = Number(await n1.inGuest("touch /end; until [ -s /count ]; do sleep 1; done; cat /count"));
    const records = (await n1.sh("tr -d '\\0' </run/pool/f-data | sort -n")).split("\n").map(Number);
    assert.ok(count > 6);
    assert.deepEqual(records, [...Array(count).keys()].slice(-2000));
  });
});
