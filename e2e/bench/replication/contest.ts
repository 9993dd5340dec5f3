/**
 * Copies volumes from one pool to another in five ways, by turns. Runs as the first process of namespaces of its own:
 * mounts, sshd and agents end with it.
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, openSync, writeSync } from "node:fs";
import { localHost } from "../../../agent/host/index.ts";
import { testAuthority } from "../../../agent/replication/jobs/transfer/testing/index.ts";
import { snapshotName, type VolumeId, volumeName } from "../../../agent/storage/drivers/index.ts";
import { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";
import { BenchChild } from "../child.ts";
import { median, sum } from "../statistics.ts";
import { machine, number, printTable } from "../table.ts";
import type { Usage } from "./agent.ts";
import { FILE_SYSTEMS, type Side } from "./file-systems.ts";

export interface Contest {
  readonly type: keyof typeof FILE_SYSTEMS;
  readonly rounds: number;
  readonly fullMib: number;
  /** Skips the tables of deltas. */
  readonly onlyFull: boolean;
  readonly deltaMib: number;
  /** In each round. */
  readonly deltas: number;
  readonly datasets: number;
  readonly snapshots: number;
}

interface Way {
  readonly name: string;
  readonly usesAgents?: true;
  copy(id: VolumeId): Promise<void>;
  /** Afterwards `copy` sends everything again. */
  forget(id: VolumeId): Promise<void>;
}

interface Contender extends Way {
  readonly id: VolumeId;
  readonly disk: string;
}

const MIB = 1024 ** 2;
const SIDES = ["source", "target"] as const;
/** The cipher is that of the agents. On processors with AES it is faster than the default. */
const START_SSH = `mount -t tmpfs -o mode=755 tmpfs /etc/ssh; cd /etc/ssh; mkdir -m 755 /run/sshd
  ssh-keygen -q -t ed25519 -N '' -f key; echo "127.0.0.1 $(cat key.pub)" >ssh_known_hosts
  printf '%s\\n' 'IdentityFile /etc/ssh/key' 'UserKnownHostsFile none' 'BatchMode yes' 'Ciphers aes128-gcm@openssh.com' >ssh_config
  printf '%s\\n' 'HostKey /etc/ssh/key' 'AuthorizedKeysFile /etc/ssh/key.pub' 'SetEnv HOME=/run' >sshd_config
  /usr/sbin/sshd`;

const [folder = "", order = ""] = process.argv.slice(2);
const { type, rounds, fullMib, onlyFull, deltaMib, deltas, datasets, snapshots } = JSON.parse(order) as Contest;
const files = FILE_SYSTEMS[type];
const driverOf = (side: Side) => openStorage(localHost(), files.storage(side));
const range = (length: number) => [...Array(length).keys()];

function sh(script: string): void {
  execFileSync("bash", ["--norc", "-eo", "pipefail", "-c", script], { stdio: "pipe", encoding: "utf8" });
}

/** Random bytes: nobody gains by compression. */
function scribble(disk: string, mib: number, atMib: number): void {
  const file = openSync(disk, "r+");
  const block = randomBytes(MIB);
  for (const n of range(mib)) {
    block.writeUInt32LE(n);
    writeSync(file, block, 0, MIB, ((atMib + n) % fullMib) * MIB);
  }
  closeSync(file);
}

function startAgent(side: Side): BenchChild {
  // With the heap of a shipped agent.
  const options = { log: `${folder}/${side}.log`, nodeOptions: ["--max-semi-space-size=4"] };
  return new BenchChild(new URL("agent.mjs", import.meta.url), [JSON.stringify(files.storage(side))], options);
}

function byScript(name: string, script: (volume: string, n: number) => string): Way {
  let n = 0;
  return {
    name,
    copy: async (id) => sh(script(volumeName(id), n++)),
    forget: async (id) => {
      sh(files.forget(volumeName(id)));
      n = 0;
    },
  };
}

function byAgents(name: "Insecure" | "Secure"): Way {
  return {
    name,
    usesAgents: true,
    copy: ({ vmid }) => agents.source.ask("replicate", { vmid, identity, isInsecure: name === "Insecure" }),
    forget: async (id) => driverOf("target").replication?.remove(id, `${id.vmid}-0`),
  };
}

/** One run's seconds, the CPU seconds of each agent, and the longest delay of their event loops in milliseconds. */
async function timed({ copy, id }: Contender): Promise<number[]> {
  sh(files.settle);
  for (const side of SIDES) await agents[side].ask("startMeasuring");
  const startedMs = performance.now();
  await copy(id);
  const seconds = (performance.now() - startedMs) / 1000;
  const usages = await Promise.all(SIDES.map((side) => agents[side].ask<Usage>("stopMeasuring")));
  return [seconds, ...usages.map(({ cpuSeconds }) => cpuSeconds), Math.max(...usages.map(({ delayMs }) => delayMs))];
}

/** Measures, checks the copies, and prints a table. @param runs in each round @param prepare is not measured */
async function measure(title: string, runs: number, prepare: (who: Contender, turn: number) => unknown): Promise<void> {
  const results = contenders.map((who) => ({ who, times: [] as number[][] }));
  for (const turn of range(rounds * runs)) {
    const first = turn % results.length;
    for (const { who, times } of [...results.slice(first), ...results.slice(0, first)]) {
      await prepare(who, turn);
      times.push(await timed(who));
    }
  }
  for (const { id, disk } of contenders) sh(files.compare(volumeName(id), disk));
  const means = (times: number[][], column: number) =>
    range(rounds).map((n) => sum(times.slice(n * runs, (n + 1) * runs).map((run) => run[column] ?? 0)) / runs);
  const raw = median(means(results[0]?.times ?? [], 0));
  const rows = results.map(({ who, times }) => {
    const seconds = means(times, 0);
    const spread = [median(seconds), Math.min(...seconds), Math.max(...seconds)].map((each) => number(each, 3));
    const cpu = [1, 2].map((column) => (who.usesAgents ? number(median(means(times, column)), 3) : "-"));
    const delay = who.usesAgents ? number(Math.max(...times.map((run) => run[3] ?? 0)), 0) : "-";
    return [who.name, ...spread, number(raw / median(seconds), 2), ...cpu, delay];
  });
  const header = [
    "",
    "median",
    "best",
    "worst",
    "speed of raw",
    "CPU of sender",
    "of receiver",
    "worst loop delay, ms",
  ];
  printTable(`${type}, ${title}: seconds a run, ${rounds} rounds of ${runs} (${machine()})`, header, rows);
}

/** Fills a storage with the volumes of other guests. They share the snapshots evenly. */
async function crowd(side: Side): Promise<void> {
  const driver = driverOf(side);
  const ids = range(datasets).map((n) => ({ vmid: 1000, volume: `d${n}` }));
  for (const id of ids) {
    // The driver needs several commands, and an emulated machine takes long for each.
    if (type === "ZFS") sh(`zfs create -u ${side}/guests/${volumeName(id)}`);
    else await driver.ensureVolume(id, { sizeBytes: MIB });
  }
  for (let left = snapshots; left > 0; left -= datasets)
    await driver.replication?.snapshot(ids.slice(0, left), snapshotName("1000-0", left * 1000, new Set()), "1000-0");
}

sh(`mount -t tmpfs -o mode=755 tmpfs /run; ip link set lo up; ${START_SSH}`);
for (const side of SIDES)
  sh(`truncate -s ${9 * fullMib + 2048}M ${folder}/${side}; ${files.make(side, `${folder}/${side}`)}`);
const authority = await testAuthority();
const identity = await authority.identity("n1");
const agents = { source: startAgent("source"), target: startAgent("target") };
await agents.target.ask("serve", await authority.identity("n2"));

const contenders: Contender[] = [];
for (const way of [
  byScript("raw pipe", (volume, n) => files.pipe(volume, n, "eval")),
  byAgents("Insecure"),
  byAgents("Secure"),
  byScript("ssh pipe", (volume, n) => files.pipe(volume, n, "ssh 127.0.0.1")),
  byScript(files.tool.name, files.tool.copy),
]) {
  const id = { vmid: 100 + contenders.length, volume: "root" };
  const { path } = await driverOf("source").ensureVolume(id, { sizeBytes: fullMib * MIB, guest: `u${id.vmid}` });
  scribble(path, fullMib, 0);
  contenders.push({ ...way, id, disk: path });
}

const change = ({ disk }: Contender, turn: number) => scribble(disk, deltaMib, turn * deltaMib);
await measure(`all of ${fullMib} MiB`, 1, ({ forget, id }, turn) => turn > 0 && forget(id));
if (!onlyFull) {
  await measure(`a delta of ${deltaMib} MiB`, deltas, change);
  await measure("a delta of nothing", 1, () => {});
  for (const side of SIDES) await crowd(side);
  await measure(`a delta of ${deltaMib} MiB beside ${datasets} datasets with ${snapshots} snapshots`, 1, change);
}
for (const side of SIDES) await agents[side].stop();
