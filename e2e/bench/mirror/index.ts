/** Compares a mirror run with syncoid and an ssh pipe, between two zfs-fuse pools over a slow link. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { siteIdentity } from "../../../agent/mirrors/testing/index.ts";
import { stampOfRun } from "../../../agent/storage/drivers/index.ts";
import { type StorageHost, startZfsFuseHost, zfsFuseMissing } from "../../../agent/storage/drivers/testing/index.ts";
import { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";
import { run, Wan, waitFor, wanAddress } from "../../lab/index.ts";
import { BenchChild } from "../child.ts";
import { median } from "../statistics.ts";
import { machine, number, printTable } from "../table.ts";

const LINK = { roundTripMs: 50, megabits: 100 };
const DISK_MIB = 32;
const DYING = ["setpriv", "--pdeathsig", "KILL"] as const;
const FAR = `root@${wanAddress(2)}`;
/** zfs-fuse lacks `get -t`. With this, syncoid needs as many round trips as on OpenZFS. */
const ZFS_FOR_SYNCOID = `#!/bin/sh
[ "$1 $4 $5" = "get -t snapshot" ] || exec /usr/sbin/zfs "$@"
/usr/sbin/zfs get "$2" "$3" "$6" "$7" | sed -n /@/p
`;

interface Way {
  readonly name: string;
  /** At the source, and at the target. */
  readonly vmids: readonly [number, number];
  copy(turn: number): Promise<unknown>;
}

/** @param script runs where the pool is, in the network of its end of the link */
type Shell = (end: 1 | 2, script: string) => Promise<string>;

export async function mirror(options: { deltaMib: number; runs: number }): Promise<void> {
  const lacks = !["/usr/sbin/syncoid", "/usr/sbin/sshd", "/usr/bin/mbuffer"].every(existsSync);
  // Not installed unasked: sshd would listen on this machine from its next boot on.
  const why = zfsFuseMissing() || (lacks && "install sanoid, mbuffer and openssh-server");
  if (why) return console.log(`\nmirror: not run: ${why}`);
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), "quorate-mirror-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  const start = (...words: string[]): ChildProcess =>
    stack.adopt(spawn(DYING[0], [...DYING.slice(1), ...words]), (child) => void child.kill());
  const network = async () => {
    const holder = start("unshare", "--net", "sh", "-c", "echo; exec cat");
    await once(holder.stdout ?? holder, "data");
    return holder.pid ?? 0;
  };
  const wan = new Wan([await network(), await network()]);
  stack.adopt(await wan.start(`${folder}/link.log`, LINK), ({ pid }) => void process.kill(pid));
  const pool = async () => stack.use(await startZfsFuseHost({ poolBytes: 2 ** 31 }));
  const pools = { 1: await pool(), 2: await pool() };
  const inside = (end: 1 | 2) => [...wan.inside(end), "nsenter", "--mount", "--target", String(pools[end].reach), "--"];
  const sh: Shell = async (end, script) =>
    (await run([...inside(end), "bash", "-eo", "pipefail", "-c", script], { timeoutMs: 300_000 })).stdout;

  writeFileSync(`${folder}/zfs`, ZFS_FOR_SYNCOID, { mode: 0o755 });
  await prepareSsh(sh, folder);
  start(...inside(2), "/usr/sbin/sshd", "-D", "-f", "/etc/ssh/sshd_config");
  await waitFor(() => sh(1, `ssh ${FAR} echo yes`), 60_000, "sshd");
  const ways = [...byScripts(sh, folder)];
  for (const [name, vmids, dials] of [
    ["mirror", [100, 200], 1],
    ["mirror, the target dials", [101, 201], 2],
  ] as const) {
    const [source, target] = ([1, 2] as const).map((end) => {
      const how = { log: `${folder}/${vmids[end - 1]}.log`, prefix: wan.inside(end) };
      const args = [pools[end].reach, vmids[end - 1]].map(String);
      return stack.adopt(new BenchChild(new URL("agent.ts", import.meta.url), args, how), (child) => child.stop());
    });
    const [near, far] = [await siteIdentity("n1"), await siteIdentity("n1")];
    // Only the dialled side listens, so that the two pairs do not compete for the port.
    const side = (end: 1 | 2) =>
      end === dials
        ? { own: [], addresses: [wanAddress(end === 1 ? 2 : 1)] }
        : { own: [wanAddress(end)], addresses: [] };
    await Promise.all([
      source?.ask("pair", { identity: near, trustRoot: far.ca, ...side(1) }),
      target?.ask("pair", { identity: far, trustRoot: near.ca, ...side(2) }),
    ]);
    ways.push({ name, vmids, copy: async () => source?.ask("send") });
  }
  await contest(ways, pools[1], sh, options);
}

/** Configures ssh with the agents' cipher, which is faster than its default. */
async function prepareSsh(sh: Shell, folder: string): Promise<void> {
  await sh(1, `cd ${folder}; ssh-keygen -q -t ed25519 -N '' -f key`);
  for (const end of [1, 2] as const)
    await sh(
      end,
      `mount -t tmpfs -o mode=755 tmpfs /etc/ssh; cd /etc/ssh; mkdir -m 755 /run/sshd; cp -p ${folder}/key* .
      echo "${wanAddress(2)} $(cat key.pub)" >ssh_known_hosts
      printf '%s\\n' 'IdentityFile /etc/ssh/key' 'UserKnownHostsFile none' 'BatchMode yes' 'Ciphers aes128-gcm@openssh.com' >ssh_config
      printf '%s\\n' 'HostKey /etc/ssh/key' 'AuthorizedKeysFile /etc/ssh/key.pub' 'SetEnv HOME=/run PATH=${pathWith(folder)}' >sshd_config`,
    );
}

function pathWith(folder: string): string {
  return `${folder}:/usr/sbin:/usr/bin`;
}

function byScripts(sh: Shell, folder: string): Way[] {
  const [piped, synced] = ["tank/guests/vm-102-root", "tank/guests/vm-103-root"];
  const pipe = (n: number) => {
    const tidy = n === 0 ? "true" : `zfs destroy ${piped}@${n - 1}`;
    return `zfs snapshot ${piped}@${n}
      zfs send ${n === 0 ? "" : `-i @${n - 1}`} ${piped}@${n} | ssh ${FAR} 'zfs receive -u ${piped} && ${tidy}'; ${tidy}`;
  };
  // Random data gain nothing by compression.
  const syncoid = `PATH=${pathWith(folder)} syncoid --quiet --compress=none --recvoptions=u ${synced} ${FAR}:${synced}`;
  return [
    { name: "syncoid", vmids: [103, 103], copy: () => sh(1, syncoid) },
    { name: "ssh pipe", vmids: [102, 102], copy: (turn) => sh(1, pipe(turn)) },
  ];
}

async function contest(
  ways: Way[],
  { host }: StorageHost,
  sh: Shell,
  { deltaMib, runs }: { deltaMib: number; runs: number },
) {
  const driver = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  const diskOf = (vmid: number) => `/run/pool/guests/vm-${vmid}-root/disk.raw`;
  const scribble = ({ vmids: [vmid] }: Way, mib: number) =>
    sh(1, `dd if=/dev/urandom of=${diskOf(vmid)} bs=1M count=${mib} conv=notrunc,fsync status=none`);
  for (const way of ways) {
    const id = { vmid: way.vmids[0], volume: "root" };
    await driver.ensureVolume(id, { sizeBytes: Math.max(DISK_MIB, deltaMib) * 2 ** 20, guest: "web" });
    await driver.replication?.stamp(id, stampOfRun(1, Date.now()));
    await scribble(way, DISK_MIB);
    await way.copy(0);
  }
  const seconds = new Map(ways.map((way) => [way, [] as number[]]));
  for (let turn = 1; turn <= runs; turn++)
    for (const way of [...ways.slice(turn % ways.length), ...ways.slice(0, turn % ways.length)]) {
      await scribble(way, deltaMib);
      const startedMs = performance.now();
      await way.copy(turn);
      seconds.get(way)?.push((performance.now() - startedMs) / 1000);
    }
  for (const { name, vmids } of ways) {
    const newest = `$(zfs list -H -r -t snapshot -s creation -o name tank/guests/vm-${vmids[1]}-root | tail -1)`;
    const copy = await sh(2, `zfs clone ${newest} tank/c${vmids[1]}; md5sum </run/pool/c${vmids[1]}/disk.raw`);
    if (copy !== (await sh(1, `md5sum <${diskOf(vmids[0])}`))) throw new Error(`the copy of ${name} differs`);
  }
  const [syncoid = 0] = [...seconds.values()].map(median);
  const rows = [...seconds].map(([{ name }, times]) => [
    name,
    ...[median(times), Math.min(...times), Math.max(...times), syncoid / median(times)].map((each) => number(each, 2)),
  ]);
  const title = `${deltaMib} MiB changed, ${LINK.roundTripMs} ms, ${LINK.megabits} Mbit/s: seconds, ${runs} runs (${machine()})`;
  printTable(title, ["", "median", "best", "worst", "speed of syncoid"], rows);
}
