/** Measures a container's HTTP downtime in a move and a failover, compared with plain LXC and rsync. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { macAddressOf } from "../../agent/guests/drivers/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { ensureDebianContainer, type Lab, type LabHost, labUp, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { ADDRESS, installContainer } from "../scenarios/debian-container.ts";
import { untilOnline } from "../scenarios/shared-guest.ts";
import { JOB } from "../scenarios/web1.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const PLAIN = { address: "10.6.2.211", mac: "52:54:00:00:02:11", folder: "/srv/btrfs/plain" };
const LXC = "-P /srv/btrfs -n plain";
const PATIENT = { timeoutMs: 180_000 };
/** Written before each move, and in no copy yet. */
const DIFFERENCE = "dd if=/dev/urandom of=/srv/difference bs=1M count=10 conv=fsync status=none";
const CONFIG = `lxc.include = /usr/share/lxc/config/common.conf
lxc.include = /usr/share/lxc/config/userns.conf
lxc.idmap = u 0 100000 65536
lxc.idmap = g 0 100000 65536
lxc.mount.entry = proc dev/.lxc/proc proc create=dir 0 0
lxc.mount.entry = sys dev/.lxc/sys sysfs create=dir 0 0
lxc.tty.max = 0
lxc.rootfs.path = dir:${PLAIN.folder}/root
lxc.net.0.type = veth
lxc.net.0.link = br0
lxc.net.0.flags = up
lxc.net.0.hwaddr = ${PLAIN.mac}
lxc.net.0.ipv4.address = ${PLAIN.address}/24
`;

const progress = (line: string) => process.stderr.write(`    ${line}\n`);
const sh = (host: LabHost, line: string, input = "") => host.run("sh", ["-ec", line], { ...PATIENT, input });

export async function containers({ runs }: { runs: number }): Promise<void> {
  const onReset = { reboot: false, delaySeconds: 0 };
  await using lab = await labUp({ hosts: 3, name: "container-bench", onReset, progress });
  const installed = await installContainer(lab);
  await installed.replicate(JOB, PATIENT.timeoutMs);
  let hosts = [lab.host("n1"), lab.host("n2")] as [LabHost, LabHost];
  await preparePlain(lab, hosts);
  const seconds: Record<"start" | "rsync" | "move" | "failover", number[]> = {
    start: [],
    rsync: [],
    move: [],
    failover: [],
  };
  const note = (way: keyof typeof seconds, value: number) => {
    seconds[way].push(value);
    progress(`${way}: ${number(value, 2)} s`);
  };
  for (let run = 0; run < runs; run++) {
    const [from, to] = hosts;
    note("start", await silence(lab, PLAIN.address, () => sh(from, `lxc-start ${LXC}`)));
    await sh(from, `lxc-attach ${LXC} -- sh -c 'systemctl is-system-running --wait; ${DIFFERENCE}'`);
    note("rsync", await silence(lab, PLAIN.address, () => movePlain(from, to)));
    await sh(to, `lxc-stop ${LXC}`);
    await sh(from, `lxc-attach -P /run/quorate/containers -n lab.web1 -- ${DIFFERENCE}`);
    note("move", await silence(lab, ADDRESS, () => installed.plugin("migrate", "web1", to.name, "--watch")));
    hosts = [to, from];
  }
  for (let run = 0; run < runs; run++) {
    note("failover", await failOver(installed, ...hosts));
    hosts = [hosts[1], hosts[0]];
  }
  const row = (title: string, own: number[], other: number[]) => [
    ...[title, number(median(own), 2), number(Math.max(...own), 2)],
    number(median(own) / median(other), 2),
  ];
  printTable(
    `containers: seconds without an answer, Debian 13 on btrfs, ${runs} runs; ${machine()}`,
    ["", "median", "worst", "ratio"],
    [
      row("rsync, lxc-stop, rsync, lxc-start", seconds.rsync, seconds.rsync),
      row("kubectl quorate migrate", seconds.move, seconds.rsync),
      row("lxc-start", seconds.start, seconds.start),
      row("failover, from the cut", seconds.failover, seconds.start),
    ],
  );
}

/** The same image and ids on both hosts, each with an rsync daemon. */
async function preparePlain(lab: Lab, hosts: readonly LabHost[]): Promise<void> {
  // Or else the client's first answer would wait for its next ARP request, up to a second.
  const { dev } = JSON.parse((await lab.run("ip", ["-json", "route", "get", ADDRESS])).stdout)[0];
  for (const [address, mac] of [
    [PLAIN.address, PLAIN.mac],
    [ADDRESS, macAddressOf({ namespace: "lab", name: "web1" }, 100, "eth0")],
  ] as const)
    await lab.run("ip", ["neighbour", "replace", address, "lladdr", mac, "dev", dev, "nud", "permanent"]);
  const url = lab.serve(await ensureDebianContainer(progress));
  for (const host of hosts) {
    await sh(host, `mkdir -p ${PLAIN.folder}/root; cd ${PLAIN.folder}; cat >config; chown 100000:100000 root`, CONFIG);
    const asItsRoot = "lxc-usernsexec -m b:0:100000:65536 --";
    await sh(
      host,
      `curl -s ${url} | zstd -d | ${asItsRoot} tar -x --anchored --exclude='./dev/*' -C ${PLAIN.folder}/root`,
    );
    const module = `[root]\npath = ${PLAIN.folder}/root\nuid = 0\ngid = 0\nread only = no\nnumeric ids = yes\n`;
    await sh(host, "cat >/etc/rsyncd.conf; systemd-run --quiet rsync --daemon --no-detach", module);
  }
}

async function movePlain(from: LabHost, to: LabHost): Promise<void> {
  const rsync = `rsync -aHAX --numeric-ids --delete ${PLAIN.folder}/root/ rsync://${to.address()}/root/`;
  await sh(from, `${rsync}; lxc-stop ${LXC}; ${rsync}`);
  await sh(to, `lxc-start ${LXC}`);
}

async function failOver(installed: Installed, from: LabHost, to: LabHost): Promise<number> {
  await installed.replicate(JOB, PATIENT.timeoutMs);
  const seconds = await silence(installed.lab, ADDRESS, async () => {
    await from.cut();
    await installed.untilRunning("web1", PATIENT.timeoutMs, to.name);
  });
  await from.heal();
  await from.powerOn();
  await untilOnline(installed, from);
  return seconds;
}

/** The longest time without an answer, in seconds, from the beginning of the work to the first answer after it. */
async function silence(lab: Lab, address: string, work: () => Promise<unknown>): Promise<number> {
  const inLab = ["nsenter", "--target", String(lab.record.holder?.pid), "--net", "--"];
  const probe = [process.execPath, join(import.meta.dirname, "outage-probe.ts"), address];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", "--", ...inLab, ...probe], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  let times: number[] = [];
  createInterface(child.stdout).on("line", () => times.push(clock.elapsedMs()));
  try {
    // Let the probe start, and the container finish booting.
    await clock.sleep(3_000);
    times = [clock.elapsedMs()];
    await work();
    const count = times.length;
    await waitFor(() => times.length > count, PATIENT.timeoutMs, `an answer from ${address}`);
    return Math.max(...times.map((time, i) => time - (times[i - 1] ?? time))) / 1000;
  } finally {
    child.kill("SIGKILL");
  }
}
