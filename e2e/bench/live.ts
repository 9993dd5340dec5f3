/** One machine with a half full disk is moved by Quorate and by libvirt, between the same two hosts of a lab. */
import { LIBVIRT_PACKAGES } from "../../agent/guests/drivers/libvirt/testing/index.ts";
import { findCondition, MIGRATIONS, type Migration, type MigrationSpec } from "../../crds/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { KubeClient } from "../../lib/kube/index.ts";
import { type LabHost, labUp } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { Pings, RecordClient } from "../scenarios/live-clients.ts";
import { installLiveCluster, PATIENCE_MS, startLiveGuest } from "../scenarios/live-guest.ts";
import { stop } from "../scenarios/web1.ts";
import { endDomain, migrateDomain, startDomain, startLibvirt } from "./live-libvirt.ts";
import { median } from "./statistics.ts";
import { machine, number, printTable } from "./table.ts";

const GUEST = "web1";
/** The network of eth0, whose traffic is shaped and counted. */
const NETWORK = "10.6.0.0/24";
const VIRSH = "virsh migrate --live --copy-storage-all";
/** How far a copy lags behind, in addition to the guest's records. */
const DIFFERENCE_MIB = 10;
const AFTERMATH_MS = 1_000;
const PATIENT = { timeoutMs: PATIENCE_MS };

interface Result {
  readonly way: string;
  readonly seconds: number;
  readonly downtimeMs: number;
  /** `status.downtimeMilliseconds` of a live Migration. */
  readonly reportedMs?: number | undefined;
  readonly linkBytes: number;
  readonly memoryBytes: number;
}

interface Bench {
  readonly installed: Installed;
  readonly client: KubeClient;
  readonly address: string;
  readonly mac: string;
  /** The folders of the guest's volumes, the root first. */
  readonly volumes: readonly string[];
  /** The guest's current host, then the other. */
  hosts: readonly [LabHost, LabHost];
}

const progress = (line: string) => process.stderr.write(`    ${line}\n`);

/** @param options.links in Mbit/s; 0: as fast as the processors are */
export async function live({ runs, links }: { runs: number; links: readonly number[] }): Promise<void> {
  await using lab = await labUp({ hosts: 3, name: "live-bench", packages: LIBVIRT_PACKAGES, progress });
  const installed = await installLiveCluster(lab);
  const hosts = [lab.host("n1"), lab.host("n2")] as const;
  const [version] = await Promise.all(hosts.map(startLibvirt));
  const address = await startLiveGuest(installed, { name: GUEST, storageName: "trees", records: { size: "1Gi" } });
  const mac = await installed.inGuest(hosts[0], GUEST, "cat /sys/class/net/eth0/address");
  const { vmid } = (await installed.guest(GUEST)).status ?? {};
  const volumes = ["root", "records"].map((name) => `/srv/btrfs/vm-${vmid}-${name}`);
  const bench: Bench = { installed, client: KubeClient.fromKubeconfig(lab.kubeconfig), address, mac, volumes, hosts };
  await fill(bench, 512);
  for (const mbit of links) {
    const queue = mbit === 0 ? ["pfifo"] : ["tbf", "rate", `${mbit}mbit`, "burst", "1m", "latency", "10ms"];
    for (const host of hosts) await host.run("tc", ["qdisc", "replace", "dev", "eth0", "root", ...queue]);
    const results = await rounds(bench, runs);
    const link = mbit === 0 ? "a link without a limit" : `a link of ${mbit} Mbit/s`;
    print(
      `live: 1 GiB, half full, on btrfs, over ${link}; medians of ${runs}; libvirt ${version}; ${machine()}`,
      results,
    );
  }
}

/** Writes random data to the guest's disk from the host, past its records. */
async function fill({ hosts: [host], volumes }: Bench, mib: number): Promise<void> {
  const place = [`of=${volumes[1]}/live/disk.raw`, "bs=1M", "seek=64", `count=${mib}`];
  await host.run("dd", ["if=/dev/urandom", ...place, "iflag=fullblock", "conv=notrunc,fsync"], PATIENT);
}

/** libvirt's streams are not encrypted, so neither are Quorate's, unless the row says so. */
async function rounds(bench: Bench, runs: number): Promise<Result[]> {
  const results: Result[] = [];
  const move = async (way: string, hasCopy: boolean, spec: Partial<MigrationSpec>) => {
    const [from, to] = bench.hosts;
    const remove =
      'for v; do find "$v" -depth -inum 256 -type d -exec btrfs -q subvolume delete {} +; rm -rf "$v"; done';
    await (hasCopy ? fill(bench, DIFFERENCE_MIB) : to.run("sh", ["-c", remove, "sh", ...bench.volumes], PATIENT));
    const figures = await measure(bench, () => migrate(bench, spec));
    results.push({ way, ...figures, memoryBytes: spec.mode === "Relocate" ? 0 : await memorySent(bench) });
    bench.hosts = [to, from];
  };
  for (let run = 0; run < runs; run++) {
    await move("Quorate without a copy", false, {});
    await move("Quorate with a copy", true, {});
    await move("Quorate without a copy, Secure", false, { type: "Secure" });
    await move("Quorate with a copy, Secure", true, { type: "Secure" });
  }
  await move("stop and move, with a copy", true, { mode: "Relocate" });

  const { installed, hosts, volumes, mac } = bench;
  await stop(installed, GUEST);
  for (let run = 0; run < runs; run++) {
    await startDomain(
      ...hosts,
      volumes.map((folder) => `${folder}/live/disk.raw`),
      mac,
    );
    const figures = await measure(bench, () => migrateDomain(...hosts).then(() => ({})));
    results.push({ way: VIRSH, ...figures, memoryBytes: await endDomain(hosts[1]) });
  }
  await installed.plugin("start", GUEST);
  for (const result of results) progress(JSON.stringify(result));
  return results;
}

/** Uses an open client, because two starts of kubectl would take the processors from the migration. */
async function migrate({ client, hosts: [, to] }: Bench, given: Partial<MigrationSpec>) {
  const spec = {
    guestName: GUEST,
    targetNodeName: to.name,
    mode: "Live",
    type: "Insecure",
    network: NETWORK,
    ...given,
  };
  const key = { namespace: "lab", name: `move-${clock.elapsedMs()}` };
  const { resourceVersion = "" } = (await client.create(MIGRATIONS, { metadata: key, spec } as Migration)).metadata;
  const only = { namespace: key.namespace, fieldSelector: `metadata.name=${key.name}`, resourceVersion };
  for await (const event of client.watch(MIGRATIONS, { ...only, timeoutSeconds: PATIENCE_MS / 1000 })) {
    if (event.type !== "MODIFIED" || event.object.status?.completionTime === undefined) continue;
    if (event.object.status.state !== "Succeeded") throw new Error(findCondition(event.object, "Succeeded")?.message);
    return { reportedMs: event.object.status.downtimeMilliseconds };
  }
  throw new Error(`Migration "${key.name}" has not ended`);
}

/** Measures a move while the guest writes records and is pinged. */
async function measure({ installed: { lab }, address, hosts }: Bench, move: () => Promise<Pick<Result, "reportedMs">>) {
  const sent = async () => Number(await hosts[0].output("cat", ["/sys/class/net/eth0/statistics/tx_bytes"]));
  // What an earlier move has left in the page cache must not slow this one down.
  for (const host of hosts) await host.run("btrfs", ["filesystem", "sync", "/srv/btrfs"], PATIENT);
  using writer = (await RecordClient.connect(lab, address)).client;
  using pings = new Pings(lab, address);
  await writer.writesOn();
  const before = await sent();
  await pings.longestGap();
  const began = clock.elapsedMs();
  const reported = await move();
  const seconds = (clock.elapsedMs() - began) / 1000;
  const linkBytes = (await sent()) - before;
  // The guest may still be slow on its new host when the command returns.
  await clock.sleep(AFTERMATH_MS);
  return { seconds, downtimeMs: await pings.longestGap(), linkBytes, ...reported };
}

/** The bytes of memory that the last migration sent, from its source agent's log. */
async function memorySent({ installed: { lab }, hosts: [from] }: Bench): Promise<number> {
  const pods = ["get", "pods", "-n", "quorate-system", "--field-selector", `spec.nodeName=${from.name}`, "-o", "name"];
  const agent = /^\S*agent\S*$/m.exec(await lab.kubectl(pods))?.[0] ?? "";
  const log = await lab.kubectl(["logs", "-n", "quorate-system", agent]);
  progress(log.match(/"afterMs":{.*?}/g)?.at(-1) ?? "");
  return Number([...log.matchAll(/"memory":(\d+)/g)].at(-1)?.[1]);
}

function print(title: string, results: readonly Result[]): void {
  const ways = Map.groupBy(results, ({ way }) => way);
  const of = (way: string, figure: (result: Result) => number) => median((ways.get(way) ?? []).map(figure));
  const seconds = (way: string) => of(way, (result) => result.seconds);
  const reported = (way: string) => {
    const all = (ways.get(way) ?? []).flatMap(({ reportedMs }) => reportedMs ?? []);
    return all.length === 0 ? "" : number(median(all), 0);
  };
  const rows = [...ways.keys()].map((way) => [
    way,
    number(seconds(way)),
    number(seconds(way) / seconds(VIRSH), 2),
    number(
      of(way, ({ downtimeMs }) => downtimeMs),
      0,
    ),
    reported(way),
    number(of(way, ({ linkBytes }) => linkBytes) / 2 ** 20),
    number(of(way, ({ linkBytes, memoryBytes }) => linkBytes - memoryBytes) / 2 ** 20),
  ]);
  printTable(
    title,
    ["", "seconds", "of virsh's", "ms without a ping", "ms in the status", "MiB on the link", "of these for disks"],
    rows,
  );
}
