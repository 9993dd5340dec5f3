import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { QuorateError } from "../../../../lib/errors.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { openStorage } from "../testing/open-storage.ts";
import { requireStreamOf } from "./zfs-stream.ts";

const root = { vmid: 100, volume: "root" };
const data = { vmid: 100, volume: "data" };

/** A fake host that answers queries like kernel ZFS, and only records changes. */
function openZfs(): FakeHost {
  return new FakeHost().on(["zpool"], "").on(["zfs"], "").on(["zfs", "version"], "zfs-2.3.1-1\nzfs-kmod-2.3.1-1\n");
}

function storageOn(host: FakeHost) {
  const { replication } = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  assert.ok(replication);
  return replication;
}

test("kernel ZFS snapshots all volumes of a guest in one transaction", async () => {
  using host = openZfs();
  const replication = storageOn(host);
  assert.equal(await replication.atomicSnapshots(), true);
  for (const _ of [1, 2]) await storageOn(host).snapshot([root, data], "quorate-100-0-20261121T000000Z", "100-0");
  const at = "@quorate-100-0-20261121T000000Z";
  const both = `zfs snapshot tank/guests/vm-100-root${at} tank/guests/vm-100-data${at}`;
  // Each volume is asked once whether its intent log must be replayed.
  assert.deepEqual(
    host.commands.map((line) => line.replace(/^zfs get .*/, "zfs get")),
    ["zfs version", "zfs get", "zfs get", both, both],
  );
});

test("userland ZFS declares its snapshots non-atomic, and takes them one by one", async () => {
  using host = new FakeHost()
    .on(["zfs"], "")
    .on(["zfs", "version"], { exitCode: 2, stderr: "unrecognized command 'version'\nusage: zfs command args ..." });
  const replication = storageOn(host);
  assert.equal(await replication.atomicSnapshots(), false);
  await replication.snapshot([root, data], "quorate-100-0-20261121T000000Z", "100-0");
  assert.equal(host.commands.filter((line) => line.startsWith("zfs snapshot")).length, 2);
});

test("retries a failed detection of the ZFS variant", async () => {
  using host = new FakeHost().on(["zfs", "version"], {
    exitCode: 1,
    stderr: "Please make sure that the zfs-fuse daemon is running.",
  });
  const replication = storageOn(host);
  await assert.rejects(replication.atomicSnapshots(), { reason: "StorageMissing" });
  host.on(["zfs", "version"], "zfs-2.3.1-1\n");
  assert.equal(await replication.atomicSnapshots(), true);
});

test("a found disk or copy names its owner by local properties, and is reassigned only from that owner", async () => {
  const names = ["tank/guests", "tank/guests/vm-100-root", "tank/guests/vm-101-root", "tank/guests/.quorate-recv"];
  const property = (name: string, what: string, value: string, source: string) =>
    [`tank/guests/${name}`, `dev.quorate:${what}`, value, source].join("\t");
  const said = [
    property("vm-100-root", "guest", "u1", "local"),
    property("vm-100-root", "replica", "-", "-"),
    property("vm-101-root", "guest", "u9", "received"),
    property("vm-101-root", "replica", "101-0", "local"),
  ];
  using host = openZfs().on(["zfs", "list"], names.join("\n")).on(["zfs", "get"], said.join("\n"));
  const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  const copy = { vmid: 101, volume: "root" };
  assert.deepEqual(await storage.list(), [
    { id: root, guest: "u1" },
    { id: copy, replicaOf: "101-0" },
  ]);
  assert.equal(host.commands.filter((line) => line.startsWith("zfs list")).length, 1);
  assert.equal(await storage.changeOwner(root, ["u0"], "u2"), false);
  assert.equal(await storage.changeOwner(copy, ["u9"], "u2"), false, "what came with a stream is no word of this host");
  assert.deepEqual(
    host.commands.filter((line) => line.startsWith("zfs set")),
    [],
  );
  assert.equal(await storage.changeOwner(root, ["u0", "u1"], "u2"), true);
  assert.deepEqual(
    host.commands.filter((line) => line.startsWith("zfs set")),
    ["zfs set dev.quorate:guest=u2 tank/guests/vm-100-root"],
  );
});

test("a stream is full or incremental, omits intermediate snapshots, and is never received by force", async () => {
  using host = openZfs();
  const replication = storageOn(host);
  const to = "quorate-100-0-20261121T000000Z";
  const ref = (name: string) => ({ name, id: "1" });
  const args = (base?: string) =>
    replication.send(root, { to: ref(to), ...(base === undefined ? {} : { from: ref(base) }) }).args.join(" ");
  assert.equal(args(), `send tank/guests/vm-100-root@${to}`);
  assert.equal(args("0"), `send -i @0 tank/guests/vm-100-root@${to}`);
  for (const name of ["a,b", "a%b", "a\nb", "a@b", "a/b", "../x", ""]) {
    assert.throws(() => args(name), { reason: "InvalidName" }, name);
  }
  assert.throws(() => replication.send(root, { to: ref("mine") }), { reason: "NotOurs" });
  assert.throws(() => replication.send(root, { to: ref("quorate-101-0-20261121T000000Z") }), {
    reason: "NotOurs",
  });
});

test("on kernel ZFS a stream controls neither a copy's mountpoint nor its mount options", async () => {
  using host = openZfs().on(["zfs", "list"], "tank/guests\ntank/guests/.quorate-recv");
  const { command } = await storageOn(host).receive(root, { to: "42" });
  assert.equal(
    command.args.join(" "),
    "receive -u -o canmount=noauto -o readonly=on -x mountpoint -x sharenfs -x sharesmb -x exec -x setuid -x devices tank/guests/.quorate-recv/vm-100-root",
  );
});

describe("the stream header check", () => {
  const [to, from] = ["17580000000000000042", "7"] as const;
  interface Head {
    readonly type?: number;
    readonly kind?: bigint;
    readonly flags?: number;
    readonly toGuid?: string;
    readonly fromGuid?: string;
    readonly big?: boolean;
  }
  const head = ({ type = 0, kind = 1n, flags = 4, toGuid = to, fromGuid = from, big = false }: Head = {}) => {
    const bytes = Buffer.alloc(312);
    const word = (value: number, at: number) => (big ? bytes.writeUInt32BE(value, at) : bytes.writeUInt32LE(value, at));
    const long = (value: bigint, at: number) =>
      big ? bytes.writeBigUInt64BE(value, at) : bytes.writeBigUInt64LE(value, at);
    word(type, 0);
    long(0x2f5bacbacn, 8);
    long(kind, 16);
    word(flags, 36);
    long(BigInt(toGuid), 40);
    long(BigInt(fromGuid), 48);
    return bytes;
  };
  const received = (bytes: Buffer, fromGuid: string | undefined = from) => {
    requireStreamOf({ to, ...(fromGuid === "" ? {} : { from: fromGuid }) }, bytes);
  };
  const refused = (bytes: Buffer, message: RegExp, fromGuid?: string) =>
    assert.throws(() => received(bytes, fromGuid), { reason: "StreamRefused", message });

  test("accepts one snapshot, full or incremental, in either byte order", () => {
    for (const big of [false, true]) {
      received(head({ big }));
      received(head({ big, fromGuid: "0" }), "");
      // The bits above the kind are features, as large blocks.
      received(head({ big, kind: 1n | (1n << 21n) }));
    }
  });

  test("rejects properties, other datasets and invalid streams", () => {
    for (const big of [false, true])
      for (const kind of [0n, 2n, 3n]) refused(head({ kind, big }), /with properties, or of several/);
    refused(head({ type: 4 }), /with properties/);
    refused(Buffer.alloc(312), /no stream of ZFS/);
    refused(head().subarray(0, 55), /55 bytes/);
  });

  test("rejects snapshots that were not requested", () => {
    for (const big of [false, true]) {
      // By such a one `zfs receive` makes a clone of whatever here has the base: also of another guest's copy.
      refused(head({ flags: 1, big }), /base is of another dataset/);
      refused(head({ flags: 5, fromGuid: "2222", big }), /base is of another dataset/);
      refused(head({ toGuid: "1111", big }), /snapshot 1111 where 17580000000000000042/);
      refused(head({ fromGuid: "2222", big }), /to snapshot 2222 where one to 7 was/);
      refused(head({ fromGuid: "0", big }), /to snapshot 0 where one to 7/);
      refused(head({ fromGuid: "7", big }), /to snapshot 7 where all was/, "");
    }
  });
});

test("detects an encrypted dataset, and skips the query if ZFS lacks encryption", async () => {
  const inspected = async (rows: string[]) => {
    using host = openZfs().on(["zfs", "get"], get(rows));
    const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
    const [state] = await storage.inspect([root]);
    assert.match(host.commands.join(), /,written,encryption /);
    return state?.encrypted;
  };
  assert.equal(await inspected([`${own}\tencryption\taes-256-gcm\t-`]), true);
  assert.equal(await inspected([`${own}\tencryption\toff\tdefault`]), undefined);
  assert.equal(await inspected([]), undefined);
  using userland = new FakeHost()
    .on(["zfs", "get"], get([]))
    .on(["zfs", "version"], { exitCode: 2, stderr: "unrecognized command 'version'" });
  await openStorage(userland, { name: "tank", type: "ZFS", dataset: "tank/guests" }).inspect([root]);
  assert.doesNotMatch(userland.commands.at(-1) ?? "", /encryption/);
});

const own = "tank/guests/vm-100-root";
/** `zfs get` of the dataset, a snapshot with GUID 42 and what else there is. */
const get = (rows: string[]) =>
  [`${own}\tguid\t1\t-`, `${own}@quorate-100-0-20261121T000000Z\tguid\t42\t-`, ...rows].join("\n");
const mountpoint = (value: string, source: string) => `${own}\tmountpoint\t${value}\t${source}`;

test("a copy that has a mountpoint of its own, or datasets below it, is not taken for received, and not activated", async () => {
  const replica = `${own}\tdev.quorate:replica\t100-0\tlocal`;
  const cases: [string, string[], string | undefined][] = [
    ["inherited", [replica, mountpoint("/tank/guests/vm-100-root", "inherited from tank/guests")], undefined],
    ["received", [replica, mountpoint("/etc", "received")], "MountpointNotInherited"],
    ["local", [replica, mountpoint("/etc", "local")], "MountpointNotInherited"],
    ["children", [replica, `${own}/child\tguid\t3\t-`], "UnexpectedChildren"],
  ];
  for (const [what, rows, reason] of cases) {
    using host = openZfs().on(["zfs", "get"], get(rows));
    const receiving = await storageOn(host).receive(root, { from: "41", to: "42" });
    host.commands.length = 0;
    const finished = receiving.commit({ job: "100-0" });
    if (reason === undefined) await finished;
    else await assert.rejects(finished, { reason }, what);
    const changes = () => host.commands.filter((line) => !/^(zfs|zpool) (get|version|list)/.test(line));
    if (reason === undefined) continue;
    assert.deepEqual(changes(), [], what);
    const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
    await assert.rejects(storage.activate(root), { reason }, what);
    assert.deepEqual(changes(), [], what);
  }
});

test("the administrator, never a stream, chooses the mountpoint of a guest's own disk", async () => {
  using host = openZfs()
    .on(["zfs", "get"], get([mountpoint("/srv/web1", "local")]))
    .on(["stat"], { exitCode: 1, stderr: "stat: cannot statx '/srv/web1/disk.raw': No such file or directory" });
  const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  await assert.rejects(storage.activate(root), { reason: "DataMissing", message: /holds no disk.raw/ });
  host.on(["zfs", "get"], get([mountpoint("/etc", "received")]));
  await assert.rejects(storage.activate(root), { reason: "MountpointNotInherited" });
});

test("failures of ZFS get the reason a user can act on", () => {
  using host = openZfs();
  const replication = storageOn(host);
  const reason = (message: string) => replication.failure(new QuorateError("CommandFailed", message)).reason;
  assert.equal(reason("cannot receive incremental stream: out of space"), "NoSpace");
  assert.equal(reason("destination tank/x has been modified\nsince most recent snapshot"), "TargetModified");
  assert.equal(reason("most recent snapshot of tank/x does not\nmatch incremental source"), "Diverged");
  assert.equal(reason("destination 'tank/x' exists\nmust specify -F to overwrite it"), "NameTaken");
  assert.equal(reason("cannot receive: invalid backup stream"), "StreamBroken");
  assert.equal(reason("The ZFS modules are not loaded."), "StorageMissing");
  assert.equal(
    reason("cannot destroy snapshot tank/x@a: it's being held. Run 'zfs holds -r tank/x@a' to see holders."),
    "Locked",
  );
  const unreadable = replication.failure(
    new QuorateError("CommandFailed", "warning: cannot send 'tank/x@a': Input/output error"),
  );
  assert.equal(unreadable.reason, "StorageFailed");
  assert.match(unreadable.message, /zpool status -v/);
});

test("a pool without zstd still sends large blocks whole, and a refusal for split blocks names the remedy", async () => {
  const features = ["lz4_compress\tactive", "zstd_compress\tdisabled", "large_blocks\tenabled"];
  using host = openZfs().on(["zpool", "get"], features.map((line) => `feature@${line}\n`).join(""));
  const [state] = await openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" }).inspect([root]);
  assert.deepEqual(state?.abilities, ["LargeBlocks"]);
  const replication = storageOn(host);
  const to = { name: "quorate-100-0-20261121T000000Z", id: "1" };
  const flags = (form) => replication.send(root, { to, form }).args.slice(1, -1);
  assert.deepEqual([flags("LargeBlocks"), flags("Compressed")], [["-L"], ["-c", "-L"]]);
  const printed = "incremental send stream requires -L (--large-block), to match previous receive.";
  const refusal = replication.failure(new QuorateError("CommandFailed", printed));
  assert.equal(refusal.reason, "NoCommonBase");
  assert.match(refusal.message, /spec.setAsideOnNodeName/);
});

test("only a dataset that does not exist is created", async () => {
  for (const [stderr, reason, message] of [
    ["cannot open 'tank/guests': dataset does not exist", "StorageMissing", /create it/],
    ["cannot open 'tank': pool I/O is currently suspended", "StorageFailed", /suspended.*zpool status/],
    ["The ZFS modules are not loaded.", "StorageMissing", /install and start ZFS on this host$/],
    ["something else", "StorageFailed", /something else; see zpool status$/],
  ] as const) {
    using host = openZfs().on(["zfs", "list"], { exitCode: 1, stderr });
    await assert.rejects(openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" }).list(), {
      reason,
      message,
    });
  }
});

test("direct I/O is disabled where tools and module know it, unless it was set on the dataset", async () => {
  for (const [tools, module, source, isSet] of [
    ["2.3.2", "2.3.2", "default", true],
    ["2.10.0", "2.4.1", "inherited from tank", true],
    ["2.3.2", "2.3.2", "local", false],
    ["2.3.2", "2.1.11", "default", false],
    ["2.2.7", "2.2.7", "default", false],
  ] as const) {
    using host = openZfs()
      .on(["zfs", "version"], `zfs-${tools}-1\nzfs-kmod-${module}-1\n`)
      .on(["zfs", "get"], get([mountpoint("/srv/web1", "local")]))
      .on(["zfs", "get", "-H", "-o", "source"], (args) =>
        args.includes("recordsize") ? "local\n" : `local\n${source}\n`,
      )
      .on(["stat"], "512 regular file\n")
      .on(["dd"], "");
    await openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" }).activate(root);
    assert.equal(host.commands.join().includes("direct=disabled"), isSet, `${tools} on ${module}, ${source}`);
  }
});

test("what is busy for a moment is tried again on userland ZFS, and refused at once on kernel ZFS", async () => {
  const id = { vmid: 100, volume: "root" };
  const renames = async (host: FakeHost) => {
    let left = 1;
    host
      .on(["zfs", "get"], "")
      .on(["zfs", "rename"], () => (left-- > 0 ? { exitCode: 1, stderr: "dataset is busy" } : ""));
    await storageOn(host).setAside(id, 0);
  };
  using kernel = openZfs();
  await assert.rejects(renames(kernel), { reason: "Locked" });
  using userland = new FakeHost()
    .on(["zfs"], "")
    .on(["zfs", "version"], { exitCode: 2, stderr: "unrecognized command" });
  await renames(userland);
  assert.equal(userland.commands.filter((command) => command.startsWith("zfs rename")).length, 2);
});

test("kernel ZFS observes any number of disks with one sync of the pool, and one query after it", async () => {
  const said = [root, data].flatMap(({ volume }, written) => [
    `tank/guests/vm-100-${volume}\twritten\t${written}\t-`,
    `tank/guests/vm-100-${volume}@quorate-100-0-20261121T000000Z\tguid\t7\t-`,
  ]);
  using host = openZfs().on(["zfs", "get"], said.join("\n"));
  await storageOn(host).observe?.([root, data]);
  host.commands.length = 0;
  const observed = (await storageOn(host).observe?.([root, data])) ?? [];
  assert.deepEqual(
    observed.map(({ isUnchanged }) => isUnchanged),
    [true, false],
  );
  assert.deepEqual(
    host.commands.map((line) => line.replace(/^zfs get .*/, "zfs get")),
    ["zpool sync tank", "zfs get"],
  );
});

test("kernel ZFS needs one command for the health of an unmounted storage, and asks zpool unless the pool is online", async () => {
  using host = openZfs().on(["zfs", "get"], "1000000000\n").on(["zpool", "list"], "SUSPENDED\n");
  const storage = openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" });
  assert.equal(await storage.health?.(), "Suspended");
  await host.writeFileAtomic("/proc/spl/kstat/zfs/tank/state", "ONLINE\n", { mode: 0o644 });
  host.commands.length = 0;
  assert.deepEqual([await storage.health?.(), host.commands.length], ["Available", 1]);
  await host.writeFileAtomic("/proc/spl/kstat/zfs/tank/state", "SUSPENDED\n", { mode: 0o644 });
  assert.equal(await storage.health?.(), "Suspended");
});
