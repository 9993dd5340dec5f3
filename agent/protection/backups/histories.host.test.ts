/**
 * Random histories of a disk on two nodes, with real replication between them and real restic. `QUORATE_STORAGE`
 * chooses the storage.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { resticBinary } from "../../../e2e/tools/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { replicate, SnapshotMutex } from "../../replication/jobs/index.ts";
import { diskOf, shell, succeeded, type TestNode, TwoNodes, volumeRef } from "../../replication/jobs/testing/index.ts";
import { changesBetween, stampOfRun } from "../../storage/drivers/index.ts";
import { anyStorage, underTest } from "../../storage/drivers/testing/under-test.ts";
import { ConsistentSets } from "../snapshots/index.ts";
import { load, openBackup } from "./load.ts";
import { save } from "./save.ts";
import { digestOf, quickRepository, type Restic, storeAt } from "./testing/index.ts";

const MIB = 2 ** 20;
/** Each history has all of these, in a random order, with a backup after every second one. */
const KINDS = [
  ...(["write", "write", "write", "discard", "grow", "restore"] as const),
  ...(["move", "move", "read the copy", "lose the base", "kill", "kill"] as const),
];

interface Step {
  readonly is: (typeof KINDS)[number];
  /** In blocks of 4 KiB. */
  readonly at: number;
  readonly blocks: number;
}

test("whatever happens between backups, each that is listed restores to its snapshot", anyStorage, async (t) => {
  await using lab = await TwoNodes.start();
  const folder = mkdtempSync(join(tmpdir(), "quorate-histories-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const node of [lab.n1, lab.n2]) await shell(node, "mount -t tmpfs tmpfs /var/cache");
  const all = { minLength: KINDS.length, maxLength: KINDS.length };
  const places = fc.array(fc.record({ at: fc.nat(2040), blocks: fc.integer({ min: 1, max: 400 }) }), all);
  const rounds = fc.tuple(fc.shuffledSubarray(KINDS, all), places).map(([kinds, where]) => {
    const steps = kinds.map((is, i) => ({ is, at: 0, blocks: 1, ...where[i] }));
    return [...Map.groupBy(steps, (_, i) => i >> 1).values()];
  });
  const seen = new Map<string, number>();
  let vmid = 100;
  const holds = async (played: Step[][]) => {
    const history = new History(lab, ++vmid, folder, (what) => seen.set(what, (seen.get(what) ?? 0) + 1));
    await history.begin();
    for (const steps of played) await history.round(steps);
    await history.check();
  };
  const { SEED = 26, RUNS = 3 } = process.env;
  await fc.assert(fc.property(rounds, holds), { seed: Number(SEED), numRuns: Number(RUNS), endOnFailure: true });
  t.diagnostic(JSON.stringify(Object.fromEntries(seen)));
  for (const what of ["killed", "pieces after a move"]) assert.ok(seen.has(what), what);
});

class History {
  readonly #lab: TwoNodes;
  readonly #volume: ReturnType<typeof volumeRef>;
  readonly #repository: string;
  readonly #saw: (what: string) => void;
  /** The disk's digest at each started backup, by backup name. */
  readonly #digests = new Map<string, string>();
  readonly #completed: string[] = [];
  #home: TestNode;
  #other: TestNode;
  #run = 1;

  constructor(lab: TwoNodes, vmid: number, folder: string, saw: (what: string) => void) {
    [this.#lab, this.#home, this.#other] = [lab, lab.n1, lab.n2];
    this.#volume = volumeRef("root", vmid);
    this.#repository = `${folder}/${vmid}`;
    this.#saw = saw;
  }

  async begin(): Promise<void> {
    quickRepository(this.#repository);
    await this.#home.storage.ensureVolume(this.#volume, { sizeBytes: 8 * MIB + 512, guest: this.#volume.guest });
    await this.#home.storage.replication?.stamp(this.#volume, stampOfRun(1, Date.now()));
    await this.round([{ is: "write", at: 0, blocks: 1500 }]);
  }

  /** The steps, and then a backup. */
  async round(steps: readonly Step[]): Promise<void> {
    for (const step of steps) await this.#play(step);
    const name = `backup-${this.#digests.size}`;
    await shell(this.#home, `sync ${diskOf(this.#volume)}`);
    this.#digests.set(name, digestOf(this.#home.machine.host, diskOf(this.#volume)));
    const set = await setsOn(this.#home).take("backup", [this.#volume], { quiesce: async () => async () => {} });
    const has = (kind: Step["is"]) => steps.find(({ is }) => is === kind);
    if (has("read the copy")) await this.#replicate();
    const reader = has("read the copy") ? this.#other : this.#home;
    const kill = has("kill");
    try {
      const saved = await this.#save(reader, name, set.name, kill && (await killer(reader, kill)));
      this.#completed.push(name);
      if (has("move") && saved.readBytes < saved.diskBytes) this.#saw("pieces after a move");
    } catch (error) {
      if (kill === undefined || (error as { reason?: string }).reason !== "CommandAborted") throw error;
      this.#saw("killed");
    }
  }

  async check(): Promise<void> {
    await this.#store(this.#home)(async (restic) => {
      const listed = (await restic.list()).filter(({ isComplete }) => isComplete);
      for (const name of this.#completed) assert.ok(listed.some((each) => each.name === name));
      for (const { id, name } of listed)
        assert.equal(digestOf(restic.host, await download(restic, id)), this.#digests.get(name), name);
    });
  }

  async #play({ is, at, blocks }: Step): Promise<void> {
    const [disk, volume, home] = [diskOf(this.#volume), this.#volume, this.#home];
    const sh = (line: string) => shell(home, `set -e; ${line}`);
    if (is === "write") await sh(`dd if=/dev/urandom of=${disk} bs=4096 seek=${at} count=${blocks} conv=notrunc,fsync`);
    // Userland ZFS punches no holes, but frees what is cut off.
    if (is === "discard" && underTest.name === "zfs-fuse")
      await sh(`n=$(stat -c%s ${disk}); truncate -s ${at * 4096} ${disk}; truncate -s $n ${disk}`);
    else if (is === "discard") await sh(`fallocate -p -o ${at * 4096} -l ${blocks * 4096} ${disk}`);
    if (is === "grow") await home.storage.grow(volume, Number(await sh(`stat -c%s ${disk}`)) + at * 1024);
    if (is === "move") {
      await this.#replicate();
      await home.storage.deactivate(volume);
      [this.#home, this.#other] = [this.#other, home];
      await this.#home.storage.activate(volume, volume.guest);
      await this.#home.storage.replication?.stamp(volume, stampOfRun(++this.#run, Date.now()));
    }
    if (is === "restore")
      await this.#store(home)(async (restic) => {
        const listed = (await restic.list()).filter(({ isComplete }) => isComplete);
        const image = await download(restic, listed[at % listed.length]?.id ?? "");
        // Recovery point names have a resolution of one second.
        await home.storage.recoveryPoints?.replace(volume, image, Date.now() + 60_000 * ++this.#run);
      });
    if (is === "lose the base")
      for (const { name } of await setsOn(home).list([volume]))
        if (name.includes("-backup-"))
          await setsOn(home)
            .release([volume], name)
            .catch((error) => assert.equal(error.reason, "Locked"));
  }

  async #replicate(): Promise<void> {
    const [job, nodes] = [`${this.#volume.vmid}-2`, ["n1", "n2"]];
    const ends = { source: this.#home.name, target: this.#other.name };
    const request = { job, jobs: [job], nodes, mayHave: nodes, ...ends, volumes: [this.#volume] };
    succeeded(await replicate(request, this.#lab.parts(this.#home, this.#other)));
  }

  async #save(node: TestNode, name: string, setName: string, program: string | undefined) {
    const [volume, sets] = [this.#volume, setsOn(node)];
    const set = (await sets.list([volume])).find((each) => each.name === setName) ?? assert.fail("no snapshot");
    const path = (await sets.open(set, "backup")).get("root") ?? "";
    const to = set.volumes[0]?.id ?? "";
    const work = (restic: Restic) =>
      save(restic, {
        label: { namespace: "lab", guest: "web", uid: volume.guest, name, timeMs: 1.8e12 + this.#digests.size * 1000 },
        disks: [
          {
            name: "root",
            path,
            version: to,
            changesSince: (from) => changesBetween(restic.host, node.storage, { volume, from, to }, restic.signal),
          },
        ],
        manifests: {},
        folder: "/run/stage",
        lastBackupFile: `/run/last-${volume.vmid}`,
        batchBytes: 4 * MIB,
      });
    return this.#store(node)(work, program === undefined ? {} : { program }).finally(() =>
      sets.close([volume], "backup"),
    );
  }

  #store({ machine }: TestNode) {
    return storeAt(machine.host, { folder: { path: this.#repository } });
  }
}

function setsOn({ machine: { host }, storage }: TestNode): ConsistentSets {
  const snapshotMutex = (vmid: number) => SnapshotMutex.of(host, vmid);
  return new ConsistentSets({ host, clock: systemClock }, { storage: () => storage, snapshotMutex });
}

/** @returns the path of the disk */
async function download(restic: Restic, id: string): Promise<string> {
  const target = { name: "root", path: "/run/download.raw", scratch: "/run/download" };
  await restic.host.run("sh", ["-c", `rm -rf /run/download*; mkdir ${target.scratch}; touch ${target.path}`], {
    timeoutMs: 60_000,
  });
  await load(restic, await openBackup(restic, { id, guest: "web", namespace: "lab" }), [target]);
  return target.path;
}

/**
 * @returns a restic that is killed in its first or second `backup`: early, in the middle, or when it has just saved its
 * snapshot
 */
async function killer({ machine: { host } }: TestNode, { at, blocks }: Step): Promise<string> {
  const restic = await resticBinary();
  const end = blocks % 3 === 0 ? `${restic} "$@"` : `timeout --foreground -s KILL ${(at + 1) / 4000} ${restic} "$@"`;
  const script = `#!/bin/sh\n[ $1 = backup ] || exec ${restic} "$@"\nrm /run/spared 2>/dev/null && exec ${restic} "$@"\n${end} >/dev/null; kill -9 $$\n`;
  await host.writeFileAtomic("/run/restic", script, { mode: 0o755 });
  await (at % 2 === 0 ? host.writeFileAtomic("/run/spared", "", { mode: 0o600 }) : host.removeFile("/run/spared"));
  return "/run/restic";
}
