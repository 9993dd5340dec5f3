import assert from "node:assert/strict";
import { once } from "node:events";
import { buffer } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import type { Host } from "../../../host/index.ts";
import {
  ANY_NODE,
  type GuestVolume,
  isSnapshotId,
  type ReplicationStorage,
  type SendStep,
  type Snapshot,
  type Stamp,
  type StorageDriver,
} from "../index.ts";

export const MIB = 1024 * 1024;
const TIMEOUT_MS = 60_000;

export interface StoragesUnderTest {
  /** The host that has both storages. */
  readonly host: Host;
  /** Two empty, independent storages of the same type, which stand for two nodes. */
  readonly here: StorageDriver;
  readonly there: StorageDriver;
  /** Takes a snapshot without the driver, as an administrator would. Absent if the storage has no such tool. */
  readonly userSnapshot?: (volume: GuestVolume, name: string) => Promise<unknown>;
  readonly close: () => Promise<void>;
}

/** The contract tests for every storage driver. Call this from the driver's test file. */
export const storageConformance = suite("a storage", volumes);
/** Additional contract tests for drivers that support replication. */
export const replicationConformance = suite("replication of a storage", copies, keeping, lineage);
/** Additional contract tests for drivers that support recovery points. */
export const recoveryPointConformance = suite("recovery points of a storage", recoveryPoints);

export function suite(what: string, ...parts: readonly ((on: () => StoragesUnderTest) => void)[]) {
  return (kind: string, open: () => Promise<StoragesUnderTest>, skip: string | false = false): void => {
    describe(`${what} of type ${kind}`, { skip }, () => {
      let on: StoragesUnderTest;
      before(async () => {
        on = await open();
      });
      after(() => on?.close());
      for (const part of parts) part(() => on);
    });
  };
}

const sh = async (host: Host, line: string) => (await host.run("sh", ["-c", line], { timeoutMs: TIMEOUT_MS })).stdout;
const scribble = (host: Host, path: string, text: string) =>
  sh(host, `printf %s '${text}' | dd of='${path}' conv=notrunc,fsync status=none`);
export const read = (host: Host, path: string, bytes: number) => sh(host, `head -c ${bytes} '${path}'`);
const sizeOf = async (host: Host, path: string) => Number(await sh(host, `wc -c <'${path}'`));
/** Writes beyond the first MiB, which is within a test disk only after it has grown. */
const scribbleBehind = (host: Host, path: string) =>
  sh(host, `printf grown | dd of='${path}' bs=${MIB} seek=1 conv=notrunc,fsync status=none`);
const readBehind = (host: Host, path: string) => sh(host, `tail -c +${MIB + 1} '${path}' | head -c 5`);
const volumeOf = (vmid: number): GuestVolume & { guest: string } => ({
  vmid,
  volume: "root",
  storage: "tank",
  guest: `u${vmid}`,
});

function volumes(on: () => StoragesUnderTest): void {
  it("creates a sparse volume once, for one guest, and never overwrites its data", async () => {
    const { here, host } = on();
    const root = volumeOf(101);
    const { path } = await here.ensureVolume(root, { sizeBytes: MIB, guest: root.guest });
    assert.equal((await sh(host, `wc -c <'${path}'`)).trim(), String(MIB));
    await scribble(host, path, "precious");
    assert.deepEqual(await here.ensureVolume(root, { sizeBytes: 2 * MIB, guest: root.guest }), { path });
    const active = await here.activate(root, root.guest);
    assert.equal(active.path, path);
    if (here.type !== "Directory") assert.equal(active.direct, path.startsWith("/dev/"), "O_DIRECT only on devices");
    assert.equal(await read(host, path, 8), "precious");
    await assert.rejects(here.ensureVolume(root, { sizeBytes: MIB, guest: "u9" }), { reason: "OtherGuest" });
    await assert.rejects(here.activate(root, "u9"), { reason: "OtherGuest" });
    await assert.rejects(here.requireGuest(root, "u9"), { reason: "OtherGuest" });
  });

  it("reports the space that a volume has written, not its size", async () => {
    const { here, host } = on();
    const root = volumeOf(109);
    const { path } = await here.ensureVolume(root, { sizeBytes: 16 * MIB, guest: root.guest });
    await sh(host, `dd if=/dev/urandom of='${path}' bs=${MIB} count=2 conv=notrunc,fsync status=none`);
    // ZFS counts a write when its transaction is complete, which a snapshot waits for.
    if (here.replication !== undefined) await snapshot(here, root, 1);
    const { used, free, volumes } = (await here.space?.()) ?? assert.fail("it reports no space");
    const { isCopy, bytes } = volumes.find(({ vmid }) => vmid === root.vmid) ?? assert.fail("it is not listed");
    assert.equal(isCopy, false);
    assert.ok(bytes >= 2 * MIB && bytes < 4 * MIB, `${bytes}`);
    assert.ok(used >= bytes && free > 0, `${used} used, ${free} free`);
  });

  it("grows a disk that is open, keeps its data, and never shrinks it", async () => {
    const { here, host } = on();
    const { root, path } = await made(on(), 104);
    const user = host.spawn("sh", ["-c", `exec 3<>'${path}'; echo; read _; wc -c <&3`], { stdio: "pipe" });
    const output = user.stdout ?? assert.fail();
    await once(output, "readable");
    try {
      const grew = [];
      for (const mib of [1, 3, 3, 2]) grew.push(await here.grow(root, mib * MIB));
      assert.deepEqual(grew, [false, true, false, false]);
    } finally {
      user.stdin?.end("\n");
    }
    assert.equal(Number(await buffer(output)), 3 * MIB);
    assert.equal(await read(host, path, 5), "first");
    await assert.rejects(here.grow(root, 4 * MIB + 1), { reason: "InvalidSize" });
    await assert.rejects(here.grow(volumeOf(105), MIB), { reason: "DataMissing" });
  });

  it("lists its volumes, and reassigns one only from its recorded owner", async () => {
    const { here } = on();
    const [root, none] = [volumeOf(102), volumeOf(103)];
    await here.ensureVolume(root, { sizeBytes: MIB, guest: root.guest });
    const [state, missing] = await here.inspect([root, none]);
    assert.deepEqual([state?.exists, state?.versions, missing?.exists], [true, [], false]);
    const found = async () => (await here.list()).find(({ id }) => id.vmid === root.vmid)?.guest;
    assert.equal(await here.changeOwner(root, ["u7"], "u8"), false);
    assert.equal(await found(), root.guest);
    assert.equal(await here.changeOwner(root, ["u7", root.guest], "u8"), true);
    assert.equal(await found(), "u8");
    await assert.rejects(here.activate(none, none.guest), { reason: "DataMissing" });
    await here.deactivate(none);
  });
}

/** Creates a volume with some data on the storage `here`. */
export async function made(
  { here, host }: StoragesUnderTest,
  vmid: number,
): Promise<{ root: ReturnType<typeof volumeOf>; path: string }> {
  const root = volumeOf(vmid);
  const { path } = await here.ensureVolume(root, { sizeBytes: MIB, guest: root.guest });
  await scribble(host, path, "first");
  return { root, path };
}

const replicationOf = ({ replication }: StorageDriver): ReplicationStorage => replication ?? assert.fail("it has none");
export const job = (vmid: number) => `${vmid}-0`;

/** Takes a snapshot whose name contains this single-digit number. */
export async function snapshot(driver: StorageDriver, volume: GuestVolume, number: number): Promise<Snapshot> {
  const name = `quorate-${job(volume.vmid)}-2026112${number}T000000Z`;
  await replicationOf(driver).snapshot([volume], name, job(volume.vmid));
  return snapshotsOf(driver, volume).then((snapshots) => snapshots.at(-1) ?? assert.fail("no version was made"));
}

async function snapshotsOf(driver: StorageDriver, volume: GuestVolume): Promise<readonly Snapshot[]> {
  return (await driver.inspect([volume]))[0]?.versions ?? [];
}

const ids = (snapshots: readonly Snapshot[]) => snapshots.map(({ id }) => id);

/** Replicates one step from `here` to `there`, without agents. @param cutAt truncates the stream to this length */
export async function carry(
  on: StoragesUnderTest,
  volume: GuestVolume,
  step: SendStep & { to: { stamp?: Stamp | undefined }; isFileSystem?: true },
  cutAt = Number.POSITIVE_INFINITY,
) {
  const { command, args } = replicationOf(on.here).send(volume, step);
  const sender = on.host.spawn(command, args, { stdio: ["ignore", "pipe", "pipe"] });
  const stream = (await buffer(sender.stdout ?? assert.fail())).subarray(0, cutAt);
  const receiving = await replicationOf(on.there).receive(volume, {
    to: step.to.id,
    ...(step.isFileSystem && { isFileSystem: true }),
    ...(step.from === undefined ? {} : { from: step.from.id }),
  });
  try {
    receiving.check(stream.subarray(0, receiving.headBytes));
    receiving.checkMore?.(stream.subarray(receiving.headBytes));
    const receiver = on.host.spawn(receiving.command.command, receiving.command.args, {
      stdio: ["pipe", "ignore", "pipe"],
    });
    receiver.stdin?.on("error", () => {});
    const code = new Promise((resolve) => receiver.once("close", resolve));
    receiver.stdin?.end(stream);
    assert.equal(await code, 0, "the receiving command failed");
    const { vmid, guest } = volume;
    await receiving.commit({ job: job(vmid), guest, marks: [{ node: "n1", id: step.to.id }], stamp: step.to.stamp });
  } catch (error) {
    await receiving.discard();
    throw error;
  }
}

function copies(on: () => StoragesUnderTest): void {
  it("gives a snapshot the same id on every copy, by full and incremental streams", async () => {
    const { here, there, host } = on();
    const { root, path } = await made(on(), 111);
    const first = await snapshot(here, root, 1);
    await carry(on(), root, { to: first });
    const [copy] = await there.inspect([root]);
    assert.deepEqual([copy?.replicaOf, copy?.guest], [job(111), root.guest]);
    await scribble(host, path, "other");
    const second = await snapshot(here, root, 2);
    await carry(on(), root, { from: first, to: second });
    const [source, target] = [await snapshotsOf(here, root), await snapshotsOf(there, root)];
    assert.deepEqual(ids(target), ids(source));
    assert.equal(new Set(ids(source)).size, 2);
    for (const side of [source, target])
      for (const [i, snapshot] of side.entries()) {
        assert.ok(isSnapshotId(snapshot.id), snapshot.id);
        assert.equal(snapshot.job, job(111));
        assert.ok(snapshot.order > (side[i - 1]?.order ?? Number.NEGATIVE_INFINITY), "in the order of their creation");
      }
    assert.deepEqual(
      target.map(({ holds, newestOn = [] }) => [holds, ...newestOn]),
      [[1], [1, "n1"]],
      "each is held by its maker, and the mark has moved on",
    );
    const taken = await there.activate(root, root.guest);
    assert.equal(await read(host, taken.path, 5), "other");
    const [own] = await there.inspect([root]);
    assert.deepEqual([own?.replicaOf, own?.tookOverAt], [undefined, target.at(-1)?.order]);
    assert.ok(own?.versions.every(({ newestOn = [] }) => newestOn.includes(ANY_NODE)));
  });

  it("grows a copy with the next incremental stream after its disk has grown", async () => {
    const { here, there, host } = on();
    const { root, path } = await made(on(), 114);
    const first = await snapshot(here, root, 1);
    await carry(on(), root, { to: first });
    await assert.rejects(there.grow(root, 2 * MIB), { reason: "VolumeIsReplica" });
    await here.grow(root, 2 * MIB);
    await scribbleBehind(host, path);
    const second = await snapshot(here, root, 2);
    await carry(on(), root, { from: first, to: second });
    // A size change without writes must be replicated too.
    await here.grow(root, 3 * MIB);
    await carry(on(), root, { from: second, to: await snapshot(here, root, 3) });
    const taken = (await there.activate(root, root.guest)).path;
    assert.deepEqual(
      [await sizeOf(host, taken), await read(host, taken, 5), await readBehind(host, taken)],
      [3 * MIB, "first", "grown"],
    );
  });

  it("rejects a full stream over a volume, an incremental one without a base, and one that was not requested", async () => {
    const { here, there } = on();
    const { root } = await made(on(), 112);
    const [first, second] = [await snapshot(here, root, 1), await snapshot(here, root, 2)];
    await assert.rejects(carry(on(), root, { from: first, to: second }), { reason: "DataMissing" });
    await assert.rejects(carry(on(), root, { to: { ...second, id: "12345" } }).then(), { reason: "StreamRefused" });
    await carry(on(), root, { to: first });
    await assert.rejects(carry(on(), root, { to: second }), { reason: "NameTaken" });
    assert.deepEqual(ids(await snapshotsOf(there, root)), [first.id]);
  });

  it("shows nothing of an incomplete full stream", async () => {
    const { here, there } = on();
    const { root } = await made(on(), 113);
    const first = await snapshot(here, root, 1);
    for (const bytes of [0, 1000]) {
      await assert.rejects(carry(on(), root, { to: first }, bytes));
      assert.equal((await there.inspect([root]))[0]?.exists, false);
    }
    await carry(on(), root, { to: first });
  });
}

function keeping(on: () => StoragesUnderTest): void {
  it("destroys only snapshots of jobs, by name and id, that nobody else holds", async () => {
    const { here, userSnapshot } = on();
    const storage = replicationOf(here);
    const { root } = await made(on(), 121);
    const [first, second] = [await snapshot(here, root, 1), await snapshot(here, root, 2)];
    const holds = async () => (await snapshotsOf(here, root))[0]?.holds;
    for (const by of [job(121), job(121), "121-1"]) await storage.hold(root, by, [first.name]);
    assert.equal(await holds(), 2);
    await assert.rejects(storage.discard(root, job(121), [second, { ...first, id: second.id }]), { reason: "NotOurs" });
    assert.equal((await snapshotsOf(here, root)).length, 2);
    assert.deepEqual(await storage.discard(root, job(121), [first]), { kept: [first.name] });
    await storage.release(root, "121-1", [first.name, "none"]);
    assert.deepEqual(await storage.discard(root, job(121), [first]), { kept: [] });
    assert.deepEqual(await storage.discard(root, job(121), [first]), { kept: [] });
    await userSnapshot?.(root, "mine");
    const mine = { name: "mine", id: (await snapshotsOf(here, root)).at(-1)?.id ?? "" };
    await assert.rejects(storage.discard(root, job(121), [second, mine]), { reason: "NotOurs" });
    assert.ok(ids(await snapshotsOf(here, root)).includes(second.id), "nothing goes before the refusal");
    await assert.rejects(storage.snapshot([root], "mine-too", job(121)), { reason: "NotOurs" });
  });

  it("records the nodes for which a snapshot is the newest copy", async () => {
    const { here } = on();
    const { root } = await made(on(), 122);
    const [first, second] = [await snapshot(here, root, 1), await snapshot(here, root, 2)];
    const marks = async () => (await snapshotsOf(here, root)).map(({ newestOn = [] }) => newestOn.join());
    const mark = (...args: Parameters<ReplicationStorage["mark"]>[1]) => replicationOf(here).mark(root, args);
    await mark({ node: "n2", id: first.id }, { node: "n3", id: first.id });
    assert.deepEqual(await marks(), ["n2,n3", ""]);
    await mark({ node: "n2", id: second.id, also: true });
    assert.deepEqual(await marks(), ["n2,n3", "n2"]);
    await mark({ node: "n2", id: second.id }, { node: "n3", id: "12345" });
    assert.deepEqual(await marks(), ["n3", "n2"], "one that is not here changes nothing");
    await mark({ node: "n2" }, { node: "n3" });
    assert.deepEqual(await marks(), ["", ""]);
  });

  it("rolls back copies but never a guest's own disk, and can keep the newer data as a recovery point", async () => {
    const { here, there } = on();
    const storage = replicationOf(there);
    const { root } = await made(on(), 123);
    const made3 = [await snapshot(here, root, 1), await snapshot(here, root, 2), await snapshot(here, root, 3)];
    const [first, second, third] = made3 as [Snapshot, Snapshot, Snapshot];
    for (const refused of [
      () => replicationOf(here).rollBack(root, job(123), first),
      () => replicationOf(here).rollBackWithRecoveryPoint(root, job(123), first, 0),
      () => replicationOf(here).remove(root, job(123)),
    ])
      await assert.rejects(refused, { reason: "NotOurs" });
    await carry(on(), root, { to: first });
    await carry(on(), root, { from: first, to: second });
    await storage.rollBack(root, job(123), first);
    assert.deepEqual(ids(await snapshotsOf(there, root)), [first.id]);
    await carry(on(), root, { from: first, to: third });
    const before = (await there.inspect([root]))[0]?.incarnation;
    const kept = await storage.rollBackWithRecoveryPoint(root, job(123), first, Date.UTC(2026, 10, 21));
    assert.match(kept, /kept/);
    const [copy] = await there.inspect([root]);
    assert.deepEqual([copy?.replicaOf, copy?.guest, ids(copy?.versions ?? [])], [job(123), root.guest, [first.id]]);
    assert.notEqual(copy?.incarnation, before);
    assert.equal(await storage.finishRecoveryPoint(root), false, "nothing was broken off");
    await carry(on(), root, { from: first, to: third });
    await assert.rejects(storage.remove(root, "123-1"), { reason: "NotOurs" });
    await storage.remove(root, job(123));
    await storage.remove(root, job(123));
    assert.equal((await there.inspect([root]))[0]?.exists, false);
    await carry(on(), root, { to: third });
    assert.notEqual(await storage.setAside(root, Date.UTC(2026, 10, 22)), kept);
    assert.equal((await there.inspect([root]))[0]?.exists, false);
  });
}

function lineage(on: () => StoragesUnderTest): void {
  const ran = { run: 4, sequence: 0, dataTime: "2026-11-21T00:00:00Z" };
  /** The largest manifest that a stamp may have. */
  const volumeNames = Array.from({ length: 64 }, (_, i) => `${i}`.padEnd(63, "x"));
  const last = { run: 4, sequence: 7, final: true, dataTime: "2026-11-21T01:00:00Z", volumeNames } as const;
  const stamps = async (driver: StorageDriver, volume: GuestVolume) => {
    const [state] = await driver.inspect([volume]);
    return [state?.stamp, ...(state?.versions.map(({ stamp }) => stamp) ?? [])];
  };

  it("stores the stamps of disks and snapshots, and hides a disk's stamp while it is a copy", async () => {
    const { here, there } = on();
    const { root } = await made(on(), 141);
    await replicationOf(here).stamp(root, ran);
    await snapshot(here, root, 1);
    await replicationOf(here).snapshot([root], "quorate-141-0-20261122T000000Z", job(141), last);
    assert.deepEqual(await stamps(here, root), [ran, undefined, last]);
    const to = (await snapshotsOf(here, root)).at(-1) ?? assert.fail();
    await carry(on(), root, { to });
    const later = { ...last, dataTime: "2026-11-21T02:00:00Z" };
    assert.deepEqual(await stamps(there, root), [undefined, last]);
    await assert.rejects(replicationOf(there).stamp(root, later, { ...to, id: "1" }), { reason: "DataMissing" });
    await replicationOf(there).stamp(root, later, to);
    await replicationOf(there).stamp(root, last);
    assert.deepEqual(await stamps(there, root), [undefined, later]);
    await there.activate(root, root.guest);
    assert.deepEqual(await stamps(there, root), [last, later]);
    await replicationOf(there).stamp(root, undefined);
    assert.deepEqual(await stamps(there, root), [undefined, later]);
  });

  it("turns a disk into a copy and back, and destroys a volume whose snapshots are held", async () => {
    const { here, host } = on();
    const { root } = await made(on(), 142);
    const [first, second] = [await snapshot(here, root, 1), await snapshot(here, root, 2)];
    await assert.rejects(replicationOf(here).becomeCopy(root, job(142), first), { reason: "TargetModified" });
    await replicationOf(here).becomeCopy(root, job(142), second);
    assert.equal((await here.inspect([root]))[0]?.replicaOf, job(142));
    assert.equal(await read(host, (await here.activate(root, root.guest)).path, 5), "first");
    await replicationOf(here).hold(root, job(142), [first.name]);
    for (const _ of [1, 2]) await here.destroy?.(root);
    assert.equal((await here.inspect([root]))[0]?.exists, false);
    assert.equal((await here.health?.()) ?? "Available", "Available");
  });
}

function recoveryPoints(on: () => StoragesUnderTest): void {
  const KEPT_AT = Date.UTC(2026, 10, 21);
  const kept = () => on().here.recoveryPoints ?? assert.fail("it has none");
  const recoveryPointsOf = async (vmid: number) => (await kept().list()).filter(({ volume }) => volume.vmid === vmid);

  it("keeps what a guest wrote last, shows it read-only beside its base, and continues without it", async () => {
    const { here, there, host } = on();
    const back = { ...on(), here: there, there: here };
    const { root, path } = await made(on(), 131);
    const first = await snapshot(here, root, 1);
    await carry(on(), root, { to: first });
    await scribble(host, path, "later");
    await scribble(host, (await there.activate(root, root.guest)).path, "other");
    const second = await snapshot(there, root, 2);
    await assert.rejects(carry(back, root, { from: first, to: second }));
    await replicationOf(here).rollBackWithRecoveryPoint(root, job(131), first, KEPT_AT, true);
    await carry(back, root, { from: first, to: second });

    const [{ name, guest, cause, keptAt, bytes, hasForeignData } = assert.fail("none")] = await recoveryPointsOf(131);
    assert.deepEqual([guest, cause, keptAt, hasForeignData], [root.guest, "NodeLost", KEPT_AT, false]);
    assert.ok(bytes > 0 && bytes < MIB && (await kept().poolBytes()) > 100 * MIB, `${bytes} bytes`);
    const { volumes, recoveryPoints } = (await here.space?.()) ?? assert.fail("it reports no space");
    assert.deepEqual([volumes.find(({ vmid }) => vmid === 131)?.isCopy, recoveryPoints], [true, bytes]);
    const open = await kept().open(name);
    assert.deepEqual(await kept().open(name), open);
    assert.deepEqual([await read(host, open.path, 5), await read(host, open.basePath ?? "", 5)], ["later", "first"]);
    await assert.rejects(scribble(host, open.path, "wrong"));

    await kept().destroy(name);
    assert.deepEqual(await recoveryPointsOf(131), []);
    assert.deepEqual(await replicationOf(here).discard(root, job(131), [first]), { kept: [] });
    assert.equal(await read(host, (await here.activate(root, root.guest)).path, 5), "other");
  });

  it("shows a copy as it was, while the copy continues", async () => {
    const { here, there, host } = on();
    const back = { ...on(), here: there, there: here };
    const { root, path } = await made(back, 134);
    const from = await snapshot(there, root, 1);
    await carry(back, root, { to: from });
    await kept().show(root, from.name, KEPT_AT);
    const [{ name, cause } = assert.fail("none")] = await recoveryPointsOf(134);
    const open = await kept().open(name);
    await scribble(host, path, "other");
    await carry(back, root, { from, to: await snapshot(there, root, 2) });
    assert.deepEqual([cause, await read(host, open.path, 5)], ["Inspected", "first"]);
  });

  it("replaces a disk by a larger one and by a smaller one, of which no old data remain", async () => {
    const { here, host } = on();
    const [{ root }, large, small] = [await made(on(), 135), await made(on(), 136), await made(on(), 137)];
    await here.grow(large.root, 2 * MIB);
    await scribbleBehind(host, large.path);
    await kept().replace(root, large.path, KEPT_AT);
    const { path } = await here.activate(root, root.guest);
    assert.deepEqual([await sizeOf(host, path), await readBehind(host, path)], [2 * MIB, "grown"]);
    await kept().replace(root, small.path, KEPT_AT + 1000);
    await here.activate(root, root.guest);
    await here.grow(root, 2 * MIB);
    assert.deepEqual([await read(host, path, 5), await readBehind(host, path)], ["first", "\0".repeat(5)]);
  });

  it("keeps a disk that is about to be replaced, and destroys no volume", async () => {
    const { here, host } = on();
    const { root } = await made(on(), 132);
    const { path } = await made(on(), 133);
    await scribble(host, path, "other");
    await kept().replace(root, path, KEPT_AT);
    const [{ name, cause, guest } = assert.fail("none")] = await recoveryPointsOf(132);
    assert.deepEqual(
      [cause, guest, await read(host, (await kept().open(name)).path, 5)],
      ["Replaced", root.guest, "first"],
    );
    for (const other of ["vm-132-root", `${name}/../vm-132-root`, ""])
      await assert.rejects(kept().destroy(other), { reason: "NotOurs" });
    assert.equal(await read(host, (await here.activate(root, root.guest)).path, 5), "other");
  });
}
