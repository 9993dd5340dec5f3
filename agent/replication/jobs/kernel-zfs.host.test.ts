/** What only ZFS in the kernel can do: resume, bookmarks, compressed and raw streams, zvols. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, test } from "node:test";
import type { GuestVolume } from "../../storage/drivers/index.ts";
import { until } from "../../storage/drivers/testing/index.ts";
import { kernelZfs, underTest } from "../../storage/drivers/testing/under-test.ts";
import type { ReplicationParts } from "./request.ts";
import { replicate } from "./run.ts";
import {
  checksum,
  commandsOf,
  configure,
  diskOf,
  failed,
  recoveryPointsOn,
  scribble,
  shell,
  snapshots,
  succeeded,
  TwoNodes,
  volumeRef,
} from "./testing/index.ts";

const MIB = 1024 * 1024;
const KEY_FILE = "/root/guests.key";

let lab: TwoNodes;
let vmid = 700;
let root: GuestVolume & { guest: string };

before(async () => {
  if (!kernelZfs.skip) lab = await TwoNodes.start();
});

after(() => lab?.[Symbol.asyncDispose]());

beforeEach(() => {
  root = volumeRef("root", ++vmid);
  if (!kernelZfs.skip) for (const node of [lab.n1, lab.n2]) configure(node, {});
});

const dataset = () => `tank/guests/vm-${vmid}-root`;
const request = () => ({
  job: `${vmid}-2`,
  source: "n1",
  target: "n2",
  volumes: [root],
  jobs: [`${vmid}-2`, `${vmid}-3`],
});
const run = (parts: Partial<ReplicationParts> = {}) => replicate(request(), { ...lab.parts(lab.n1, lab.n2), ...parts });
const runBack = () => replicate({ ...request(), source: "n2", target: "n1" }, lab.parts(lab.n2, lab.n1));
const same = async () => assert.equal(await checksum(lab.n2, root), await checksum(lab.n1, root));
const onTarget = async () => (await lab.n2.storage.inspect([root]))[0];
const destroyOnSource = (name = "") =>
  shell(lab.n1, `zfs release quorate:${vmid}-2 ${dataset()}@${name} && zfs destroy ${dataset()}@${name}`);

async function makeVolume(): Promise<void> {
  await lab.n1.storage.ensureVolume(root, { sizeBytes: 8 * MIB, guest: root.guest });
  await scribble(lab.n1, root, { mib: 4 });
}

/** A run whose stream ends after 1 MiB. */
async function cutRun(): Promise<void> {
  const { host } = lab.n1.machine;
  const spawn: typeof host.spawn = (command, args, options) =>
    host.spawn("sh", ["-c", `"$@" | head -c ${MIB}`, "-", command, ...args], options);
  failed(await run({ host: { ...host, spawn } }), "StreamBroken");
}

describe("a stream that was cut", kernelZfs, () => {
  beforeEach(makeVolume);

  test("resumes three times, full or incremental, stays invisible, and holds its snapshot", async () => {
    for (const kind of ["full", "incremental"]) {
      await scribble(lab.n1, root, { mib: 4 });
      const had = await snapshots(lab.n2, root);
      for (let i = 0; i < 3; i++) await cutRun();
      assert.deepEqual(await snapshots(lab.n2, root), had);
      for (const name of await snapshots(lab.n1, root))
        await assert.rejects(lab.n1.machine.zfs("destroy", `${dataset()}@${name}`), /busy|being held/);
      const { bytes, volumes, snapshot } = succeeded(await run());
      assert.ok(bytes < 2 * MIB && volumes[0]?.kind === kind, `${bytes} bytes`);
      for (const node of [lab.n1, lab.n2]) assert.deepEqual(await snapshots(node, root), [snapshot]);
      await same();
    }
  });

  test("is resumed after a power cut of the target", async () => {
    await cutRun();
    await lab.n2.machine.crash();
    await lab.n2.machine.recover();
    assert.ok(succeeded(await run()).bytes < 3.5 * MIB);
    await same();
  });

  test("starts over, and reports it, when its snapshot is gone", async () => {
    await cutRun();
    await destroyOnSource((await snapshots(lab.n1, root))[0]);
    assert.match(succeeded(await run()).log.join(), /is obsolete, and is discarded/);
    await same();
  });

  test("gives way to a newer snapshot when it ends at the same place each time", async () => {
    await cutRun();
    const { host } = lab.n1.machine;
    // The first record of a resumed stream is the last one that the target has.
    const spawn: typeof host.spawn = (command, args, options) =>
      args.includes("-t")
        ? host.spawn("sh", ["-c", `"$@" | head -c 24000`, "-", command, ...args], options)
        : host.spawn(command, args, options);
    assert.match(succeeded(await run({ host: { ...host, spawn } })).log.join(), /is left out/);
    await same();
  });

  test("is not resumed with the token of another guest's volume", async () => {
    await cutRun();
    const token = (await onTarget())?.partial?.token ?? assert.fail();
    root = volumeRef("root", ++vmid);
    await makeVolume();
    await cutRun();
    const target = lab.client(lab.n1, lab.n2);
    const honest = target.describe.bind(target);
    target.describe = async (volumes) =>
      (await honest(volumes)).map((state) =>
        state.partial ? { ...state, partial: { ...state.partial, token } } : state,
      );
    assert.match(
      succeeded(await run({ target })).log.join(),
      /is left out: the target's resume token is not one of this stream/,
    );
    await same();
  });

  test("blocks neither a failover nor the removal of the copy", async () => {
    for (const isRemoved of [true, false]) {
      succeeded(await run());
      const replicated = await checksum(lab.n1, root);
      await scribble(lab.n1, root, { mib: 4 });
      await cutRun();
      if (isRemoved) await lab.client(lab.n1, lab.n2).remove(request().job, root);
      else await lab.n2.storage.activate(root, root.guest);
      assert.equal((await onTarget())?.partial, undefined);
      if (!isRemoved) assert.equal(await checksum(lab.n2, root), replicated);
    }
    assert.ok(succeeded(await runBack()).bytes < MIB);
    await same();
  });
});

describe("a bookmark", kernelZfs, () => {
  beforeEach(makeVolume);
  const bookmarks = async () =>
    (await shell(lab.n1, `zfs list -H -t bookmark -o name ${dataset()} | cut -d# -f2 | sort`)).split("\n");
  const nameOf = (job: number) => `quorate-${vmid}-${job}-20200101T000000Z`;

  test("is the base when the common snapshot was destroyed, and stays for as long as it is", async () => {
    const first = succeeded(await run());
    await destroyOnSource(first.snapshot);
    await scribble(lab.n1, root, { mib: 2 });
    await cutRun();
    assert.deepEqual(await bookmarks(), [first.snapshot]);
    const { bytes, snapshot } = succeeded(await run());
    assert.ok(bytes < 1.5 * MIB, `${bytes} bytes`);
    assert.deepEqual(await bookmarks(), [snapshot]);
    await same();
  });

  test("of this job or of one that is gone is removed when it is stale, and so is a hold; those of others stay", async () => {
    const mine = `${dataset()}@mine`;
    await lab.n1.machine.zfs("snapshot", mine);
    for (const name of ["mine", ...[2, 3, 9].map(nameOf)])
      await lab.n1.machine.zfs("bookmark", mine, `${dataset()}#${name}`);
    for (const tag of ["mine", ...[2, 3, 9].map((job) => `quorate:${vmid}-${job}`)])
      await lab.n1.machine.zfs("hold", tag, mine);
    const { snapshot } = succeeded(await run());
    assert.deepEqual(await bookmarks(), ["mine", snapshot, nameOf(3)]);
    assert.equal(await shell(lab.n1, `zfs holds -H ${mine} | cut -f2 | sort`), `mine\nquorate:${vmid}-3`);
  });

  test("whose name another snapshot has taken is noticed, and the old one stays", async () => {
    const first = succeeded(await run());
    const record = async ({ snapshot }: { snapshot: string }) =>
      void (await lab.n1.machine.zfs("bookmark", `${dataset()}@${first.snapshot}`, `${dataset()}#${snapshot}`));
    assert.match(succeeded(await run({ record })).log.join(), /it is a bookmark of another snapshot/);
    assert.ok((await bookmarks()).includes(first.snapshot));
  });
});

describe("blocks", kernelZfs, () => {
  test("are sent as stored, compressed and large, in both directions", async () => {
    await shell(lab.n1, "zfs set compression=zstd recordsize=1M tank/guests");
    await makeVolume();
    await shell(lab.n1, `yes "$(seq 100)" | dd of=${diskOf(root)} bs=1M count=8 iflag=fullblock conv=notrunc,fsync`);
    assert.ok(succeeded(await run()).bytes < MIB);
    await shell(lab.n1, "zfs inherit compression tank/guests; zfs inherit recordsize tank/guests");
    const { path } = await lab.n2.storage.activate(root, root.guest);
    const isZvol = underTest.name === "zvol";
    assert.equal(
      await shell(lab.n2, isZvol ? `zfs get -Hp -o value volblocksize ${dataset()}` : `stat -c %o ${path}`),
      String(isZvol ? 16_384 : MIB),
    );
    await scribble(lab.n2, root, { mib: 1 });
    succeeded(await runBack());
    await same();
  });

  test("of UEFI variables are sent while they are only in the page cache", async () => {
    root = volumeRef("uefi-vars", vmid);
    await makeVolume();
    succeeded(await run());
    // The last close of a device would flush it.
    const holder = await shell(
      lab.n1,
      `exec 3<>${diskOf(root)}; echo BootOrder >&3; setsid sleep 600 <&3 >/dev/null 2>&1 & echo $!`,
    );
    succeeded(await run());
    await shell(lab.n1, `kill ${holder}`);
    await same();
  });

  test("are sent plain to a pool without features, and the log names the missing ones", async () => {
    await shell(lab.n2, "truncate -s 256M /srv/old; zpool create -d old /srv/old");
    configure(lab.n2, { dataset: "old" });
    await makeVolume();
    await cutRun();
    assert.match(succeeded(await run()).log.join(), /do not support resume, compressed sends/);
  });

  test("of an image are the first content of a volume, and its holes take no space", async () => {
    await shell(lab.n1, "head -c 1M /dev/urandom >/srv/image; truncate -s 8M /srv/image");
    await lab.n1.storage.ensureVolume(root, { sizeBytes: 8 * MIB, guest: root.guest, image: "/srv/image" });
    assert.ok(succeeded(await run()).bytes < 2 * MIB);
    assert.equal(await checksum(lab.n2, root), await shell(lab.n1, "md5sum </srv/image"));
  });
});

describe("an encrypted volume", kernelZfs, () => {
  test("is sent raw or not at all; a wrong key shows at once; it resumes, fails over, is kept, and comes back", async () => {
    await shell(lab.n1, `echo a passphrase >${KEY_FILE}`);
    await shell(lab.n2, `echo another one >${KEY_FILE}`);
    configure(lab.n1, { keyFile: KEY_FILE });
    await makeVolume();
    await shell(lab.n1, `yes top-secret | head -c 1M | dd of=${diskOf(root)} bs=1M conv=notrunc,fsync`);
    failed(await run(), "EncryptedSource");

    configure(lab.n2, { keyFile: KEY_FILE });
    await cutRun();
    failed(await run(), "KeyNotLoaded");
    await shell(lab.n2, `echo a passphrase >${KEY_FILE}`);
    assert.ok(succeeded(await run()).bytes < MIB);
    assert.equal(await shell(lab.n2, "grep -cF top-secret /srv/tank || true"), "0");
    await same();

    await scribble(lab.n1, root, { mib: 1, at: 5 });
    const lost = await checksum(lab.n1, root);
    await lab.n1.storage.deactivate(root);
    for (const node of [lab.n1, lab.n2]) await node.machine.zfs("unload-key", dataset());
    await lab.n2.storage.activate(root, root.guest);
    await scribble(lab.n2, root, { mib: 1, at: 6 });
    assert.ok(succeeded(await runBack()).bytes < 2 * MIB);
    assert.deepEqual(
      (await recoveryPointsOn(lab.n1, vmid)).map((point) => point.checksum),
      [lost],
    );
    await lab.n2.storage.deactivate(root);
    await lab.n1.machine.zfs("unload-key", dataset());
    await lab.n1.storage.activate(root, root.guest);
    await scribble(lab.n1, root, { mib: 1, at: 7 });
    assert.ok(succeeded(await run()).bytes < 2 * MIB);
    // A raw stream does not pass even an empty snapshot.
    await lab.n2.machine.zfs("snapshot", `${dataset()}@hourly`);
    succeeded(await run());
    await same();
  });
});

describe("the revision of a storage", kernelZfs, () => {
  test("stays while a guest writes, costs no command, and follows the changes of an administrator", async (t) => {
    const ended = new AbortController();
    t.after(() => ended.abort());
    const revision = async () => lab.n1.storage.revision?.(ended.signal);
    await makeVolume();
    let last = await revision();
    await until("the buffered events", async () => (await revision()) !== last);
    const other = `${dataset()}2`;
    const changes = [
      `create ${other}`,
      `set dev.quorate:guest=u1 ${other}`,
      `rename ${other} ${other}3`,
      `destroy ${other}3`,
    ];
    for (const change of changes) {
      await until("a write without an event", async () => {
        last = await revision();
        await scribble(lab.n1, root, { mib: 1 });
        return (await revision()) === last;
      });
      await shell(lab.n1, `zfs ${change}`);
      await until(change, async () => (await revision()) !== last);
    }
    assert.deepEqual((await commandsOf([lab.n1], revision)).lines, []);
  });
});
