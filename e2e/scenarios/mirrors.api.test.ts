/** Two sites on real storages: see `testing/played-site.ts`. Only the second site dials. The tests are one story. */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { anyStorage, underTest } from "../../agent/storage/drivers/testing/under-test.ts";
import {
  CLUSTER_NODES,
  CLUSTER_PEERS,
  CLUSTERS,
  findCondition,
  GUEST_MIRRORS,
  GUESTS,
  type GuestMirrorStatus,
  HOST_OFF_ANNOTATION,
  MIGRATIONS,
  MIRRORS,
  nodeLeaseName,
  PROMOTIONS,
  RECOVERY_POINTS,
  REPLICATION_JOBS,
  RETIRE_AUTHORITY_ANNOTATION,
} from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { LEASES, leaseTerm } from "../../lib/kube/index.ts";
import { whyNoControlPlane } from "../../lib/kube/testing/control-plane/index.ts";
import { fingerprintsOf, revocationOf } from "../../lib/trust-roots.ts";
import { Cable, type PlayedHost, PlayedSite, startManagement, until } from "./testing/played-site.ts";

const MIB = 2 ** 20;
const VOLUMES = ["root", "data"];

describe("mirrors between two sites", { skip: whyNoControlPlane() ?? anyStorage.skip }, () => {
  let [east, west] = [] as unknown as [PlayedSite, PlayedSite];
  let cables: Cable[] = [];
  const stack = new AsyncDisposableStack();
  let serial = 0;

  const status = async (site: PlayedSite, name = "web") => (await site.get(GUEST_MIRRORS, name))?.status ?? {};
  const untilStatus = async (
    site: PlayedSite,
    what: string,
    holds: (status: GuestMirrorStatus) => unknown,
    name = "web",
  ) =>
    (await until(`${site.name}: ${what}`, () => status(site, name).then((now) => (holds(now) ? now : undefined)))) ??
    {};
  const runsAt = (site: PlayedSite, name = "web") =>
    site.hosts.find(({ guests, containers }) => guests.started.has(name) || containers.started.has(name));
  const untilRuns = async (site: PlayedSite, name = "web"): Promise<PlayedHost> => {
    const isUp = async () => (await site.get(GUESTS, name))?.status?.state === "Running" && runsAt(site, name);
    return (await until(`${name} to run at ${site.name}`, isUp)) || assert.fail();
  };
  const diskOf = async (site: PlayedSite, volume: string, name = "web") => {
    const vmid = (await site.get(GUESTS, name))?.status?.vmid;
    return `/run/pool/guests/vm-${vmid}-${volume}/${underTest.name === "btrfs" ? "live/" : ""}disk.raw`;
  };
  const write = async (site: PlayedSite, mib = 1, name = "web") => {
    const host = await untilRuns(site, name);
    for (const volume of VOLUMES) {
      const where = `of=${await diskOf(site, volume, name)} seek=${serial++ % 8}`;
      await host.sh(`dd if=/dev/urandom ${where} bs=1M count=${mib} conv=notrunc,nocreat,fsync`);
    }
  };
  const digests = async (site: PlayedSite) => {
    const host = await untilRuns(site);
    return Promise.all(VOLUMES.map(async (volume) => host.sh(`md5sum <${await diskOf(site, volume)}`)));
  };
  const setMirror = (spec: object, name = "all") => east.patch(MIRRORS, name, { spec });
  /** One run from the primary. */
  const send = async (from: PlayedSite) => {
    const runNow = `run-${++serial}`;
    await setMirror({ runNow });
    return (await untilStatus(from, runNow, ({ sent }) => sent?.runNow === runNow)).sent ?? assert.fail();
  };
  const untilCopied = async (from: PlayedSite, to: PlayedSite, nodes = 2) => {
    const time = (name = "") => name.slice(name.lastIndexOf("-"));
    const { sent } = await status(from);
    const has = (now: GuestMirrorStatus) =>
      now.nodes?.filter((node) => time(node.snapshotName) === time(sent?.snapshotName));
    return untilStatus(to, `${nodes} copies of ${sent?.snapshotName}`, (now) => (has(now)?.length ?? 0) >= nodes);
  };
  const promote = async (site: PlayedSite, spec: object = {}, guest = "web") => {
    const name = `p${++serial}`;
    await site.create(PROMOTIONS, name, { guestNames: [guest], ...spec });
    const ended = await until(name, async () =>
      [await site.get(PROMOTIONS, name)].find((one) => one?.status?.completionTime),
    );
    assert.equal(ended?.status?.phase, "Completed", JSON.stringify(ended?.status));
    await untilRuns(site, guest);
  };
  const firstRunOf = (site: PlayedSite, epoch: number) =>
    untilStatus(site, `a run of epoch ${epoch}`, ({ sent }) => sent?.epoch === epoch);
  const replicate = async (site: PlayedSite) => {
    const runNow = `job-${++serial}`;
    if ((await site.get(REPLICATION_JOBS, "web.n2")) === undefined) {
      const spec = { guestName: "web", targetNodeName: "n2", schedule: "yearly" };
      await site.create(REPLICATION_JOBS, "web.n2", spec);
    }
    await site.patch(REPLICATION_JOBS, "web.n2", { spec: { runNow } });
    const job = await until(runNow, async () => {
      const { status } = (await site.get(REPLICATION_JOBS, "web.n2")) ?? {};
      return status?.observedRunNow === runNow && status.state !== "Running" ? status : undefined;
    });
    assert.equal(job?.lastRun?.outcome, "Succeeded", job?.log?.join("\n"));
    return job?.lastRun;
  };
  const move = async (site: PlayedSite, more: object = {}) => {
    const name = `m${++serial}`;
    const { nodeName } = (await site.get(GUESTS, "web"))?.status ?? {};
    const targetNodeName = nodeName === "n1" ? "n2" : "n1";
    await site.create(MIGRATIONS, name, { guestName: "web", targetNodeName, mode: "Relocate", ...more });
    await until(name, async () => (await site.get(MIGRATIONS, name))?.status?.completionTime);
    assert.equal(findCondition(await site.get(MIGRATIONS, name), "Succeeded")?.status, "True");
    assert.equal((await untilRuns(site)).name, targetNodeName);
  };
  const createGuest = (site: PlayedSite, name: string, size = "16Mi") =>
    site.create(GUESTS, name, {
      runStrategy: "Always",
      resources: { cpu: 1, memory: "96Mi" },
      machine: { driver: "QEMU" },
      volumes: VOLUMES.map((volume) => ({ name: volume, storageName: site === east ? "tank" : "vault", size })),
    });
  const accept = (from: string, to: string) => ({
    guestNames: ["web", "big", "box", "cache", "first", "second", "last"],
    storages: [{ from, to }],
    copies: 2,
  });
  const points = async (site: PlayedSite) => (await site.list(RECOVERY_POINTS)).map(({ spec }) => spec.location);
  const everything = async (site: PlayedSite) => {
    const of = async ({ storage }: PlayedHost) => storage.inspect((await storage.list()).map(({ id }) => id));
    return (await Promise.all(site.hosts.map(of)))
      .flat()
      .map(({ id, versions }) => [id, versions.map(({ name }) => name)]);
  };
  const untilLinked = (site: PlayedSite, peer: string, connected: boolean) =>
    until(`${site.name} to be ${connected ? "connected" : "cut off"}`, async () => {
      const nodes = (await site.get(CLUSTER_PEERS, peer))?.status?.nodes ?? [];
      return nodes.length === 2 && nodes.every((node) => node.connected === connected) ? nodes : undefined;
    });

  before(async () => {
    const plane = await startManagement(stack);
    const start = async (...words: [string, number, string]) => stack.use(await PlayedSite.start(plane, ...words));
    [east, west] = await Promise.all([start("east", 1, "tank"), start("west", 2, "vault")]);
    cables = await Promise.all(east.hosts.map(async (host) => stack.use(await Cable.to(host))));
    // Both get the first vmid of their site.
    await Promise.all([createGuest(east, "web"), createGuest(west, "local")]);
    await Promise.all([untilRuns(east), untilRuns(west, "local")]);
    const addresses = cables.map(({ address }) => address);
    await east.create(CLUSTER_PEERS, "west", { trustRoots: [await west.trustRoot()], accept: accept("vault", "tank") });
    await west.create(CLUSTER_PEERS, "east", {
      trustRoots: [await east.trustRoot()],
      accept: accept("tank", "vault"),
      addresses,
    });
    await write(east, 6);
    const retention = { target: { last: 2 } };
    const spec = { peerName: "west", guestNames: ["web"], schedule: "yearly", retention };
    await east.create(MIRRORS, "all", spec);
    await firstRunOf(east, 1);
  });
  afterEach(async (t) => {
    assert.ok(!(runsAt(east) && runsAt(west)), "the guest runs at both sites");
    if ("passed" in t && t.passed) return;
    // The runner tells it only at the end, and each later test of the story may wait long.
    console.log("error" in t && t.error);
    for (const site of [east, west])
      for (const type of [GUEST_MIRRORS, CLUSTER_PEERS, PROMOTIONS, MIGRATIONS, GUESTS] as const)
        for (const { metadata, status } of await site.list(type as typeof GUESTS))
          console.log(
            site.name,
            type.kind,
            metadata.name,
            JSON.stringify(status, (key, value) => (key === "definition" ? "…" : value)),
          );
  });
  after(() => stack.disposeAsync());

  it("send a guest in full once, under the standby's own vmid, and then incrementally", async () => {
    const { sent, vmid } = await status(east);
    assert.ok(sent?.full && (sent.bytes ?? 0) > 12 * MIB);
    assert.equal((await west.get(GUESTS, "local"))?.status?.vmid, vmid);
    assert.notEqual((await untilCopied(east, west)).vmid, vmid);
    assert.equal(await west.get(GUESTS, "web"), undefined);
    for (let run = 0; run < 2; run++) {
      await write(east);
      const { full, bytes = 0 } = await send(east);
      assert.ok(!full && bytes > 2 * MIB && bytes < 4 * MIB, `${bytes} bytes`);
      await untilCopied(east, west);
    }
    await send(east);
  });

  it("respect the bandwidth limit, and run at each interval", async () => {
    await setMirror({ bandwidth: "1Mi" });
    await write(east, 3);
    const { bytes = 0, milliseconds = 0 } = await send(east);
    // One second's worth may go at once.
    assert.ok(bytes > 6 * MIB && milliseconds > 5_000, `${bytes} bytes in ${milliseconds} ms`);
    await setMirror({ bandwidth: null, schedule: null, intervalSeconds: 5 });
    for (let run = 0; run < 2; run++) {
      await write(east);
      const wroteAt = systemClock.wallMs();
      await untilStatus(west, "newer data", ({ dataTime = "" }) => Date.parse(dataTime) > wroteAt);
    }
    await setMirror({ schedule: "yearly", intervalSeconds: null });
    await send(east);
  });

  it("hand over and fail back with all data, using only incremental transfers", async () => {
    for (const [from, to] of [
      [east, west],
      [west, east],
      [east, west],
      [west, east],
    ] as const) {
      await write(from);
      const [before, { epoch = 0 }] = [await digests(from), await status(from)];
      await promote(to);
      assert.equal(runsAt(from), undefined);
      assert.deepEqual(await digests(to), before);
      assert.equal((await firstRunOf(to, epoch + 1)).sent?.full, false);
    }
    assert.deepEqual([await points(east), await points(west)], [[], []]);
    const runOfCopy = async () =>
      (
        await write(east)
          .then(() => send(east))
          .then(() => untilCopied(east, west))
      ).nodes?.map(({ run }) => run);
    assert.deepEqual(await runOfCopy(), await runOfCopy());
  });

  it("continue incrementally after a move", async () => {
    if (runsAt(east)?.name === "n2") await move(east);
    await replicate(east);
    await write(east);
    await send(east);
    await move(east);
    await write(east);
    assert.equal((await send(east)).full, false);
  });

  it("continue incrementally after a failover to a copy that is older than the standby's", async () => {
    await replicate(east);
    const before = await digests(east);
    for (let run = 0; run < 3; run++) await write(east).then(() => send(east));
    const lost = await untilRuns(east);
    await lost.powerOff();
    const term = leaseTerm((await east.get(LEASES, nodeLeaseName(lost.name))) ?? assert.fail());
    await east.patch(CLUSTER_NODES, lost.name, { metadata: { annotations: { [HOST_OFF_ANNOTATION]: term } } });
    await until("the fence", async () => (await east.get(CLUSTER_NODES, lost.name))?.status?.fence?.lastFence);
    await move(east, { force: { acceptDataAgeSeconds: 3600 } });
    assert.deepEqual(await digests(east), before);
    assert.equal((await send(east)).full, false);
    await until("what the standby had more", async () => (await points(west)).length >= VOLUMES.length);
    await lost.powerOn();
    assert.equal((await replicate(east))?.full, false);
  });

  it("continue incrementally when the standby has lost its receiving host", async () => {
    await send(east);
    const [first, second] = (await untilCopied(east, west)).nodeNames ?? [];
    await west.host(first).powerOff();
    await untilStatus(east, "the other host", ({ peer }) => peer?.nodeName === second);
    await write(east);
    assert.equal((await send(east)).full, false);
    await west.host(first).powerOn();
    await untilCopied(east, west);
  });

  it("keep a lost site's writes as RecoveryPoints, and fail back incrementally", async () => {
    await send(east);
    await untilCopied(east, west);
    const [mirrored, { epoch = 0 }, known] = [await digests(east), await status(east), await points(east)];
    await write(east);
    const [lost, last] = [await digests(east), await untilRuns(east)];
    for (const cable of cables) cable.cut();
    await Promise.all(east.hosts.map((host) => host.powerOff()));
    await promote(west, { type: "Unplanned", confirmPeerIsOff: "east", acceptDataAgeSeconds: 3600 });
    assert.deepEqual(await digests(west), mirrored);
    await write(west);
    for (const host of east.hosts) await host.powerOn();
    await untilStatus(east, "it to wait for its peer", ({ conditions }) =>
      conditions?.some(({ reason }) => reason === "WaitsForPeer"),
    );
    assert.equal(runsAt(east), undefined);
    for (const cable of cables) cable.isCut = false;
    assert.equal((await firstRunOf(west, epoch + 1)).sent?.full, false);
    const isNew = ({ node, branch }: (typeof known)[number]) =>
      node === last.name && !known.some((one) => one.branch === branch);
    await until("the RecoveryPoints", async () => (await points(east)).filter(isNew).length === VOLUMES.length);
    const kept = [];
    for (const { metadata, spec } of await east.list(RECOVERY_POINTS)) {
      if (!isNew(spec.location)) continue;
      await east.patch(RECOVERY_POINTS, metadata.name, { spec: { state: "Inspected" } });
      const path = await until("its disk", async () => (await east.get(RECOVERY_POINTS, metadata.name))?.status?.path);
      kept.push(await last.sh(`md5sum <${path}`));
      await east.patch(RECOVERY_POINTS, metadata.name, { spec: { state: "Kept" } });
    }
    assert.deepEqual(kept.toSorted(), lost.toSorted());
    const before = await digests(west);
    await promote(east);
    assert.deepEqual(await digests(east), before);
    assert.equal((await replicate(east))?.full, false);
  });

  it("refuse a guest, storage or size that the peer does not accept, and change nothing", async () => {
    await send(east);
    await untilCopied(east, west);
    const refused = (name: string, why: RegExp) =>
      untilStatus(
        east,
        `${why}`,
        ({ transfer }) => transfer?.reason === "NotAccepted" && why.test(transfer.message ?? ""),
        name,
      );
    await Promise.all([createGuest(east, "other"), createGuest(east, "big", "4Mi")]);
    await write(east, 24, "big");
    const names = async () => (await everything(west)).map(([id]) => id);
    const before = await names();
    const spec = { peerName: "west", guestNames: ["other", "big"], schedule: "yearly" };
    await east.create(MIRRORS, "more", spec);
    await refused("other", /guestNames/);
    await refused("big", /than its size/);
    assert.equal(await west.get(GUEST_MIRRORS, "other"), undefined);
    assert.deepEqual(await names(), before);
    const all = await everything(west);
    await write(east, 8);
    for (const [change, why] of [
      [{ storages: [{ from: "other", to: "vault" }] }, /storage/],
      [{ room: "20Mi" }, /room/],
    ] as const) {
      await west.patch(CLUSTER_PEERS, "east", { spec: { accept: { ...accept("tank", "vault"), ...change } } });
      await until("the new terms", async () =>
        [await west.get(CLUSTER_PEERS, "east")].some(
          (one) => one?.status?.observedGeneration === one?.metadata.generation,
        ),
      );
      await setMirror({ runNow: `run-${++serial}` });
      await refused("web", why);
      assert.deepEqual(await everything(west), all);
    }
    await west.patch(CLUSTER_PEERS, "east", { spec: { accept: { room: null } } });
    assert.equal((await send(east)).full, false);
  });

  it("end open connections when a root is revoked, and follow a new authority", async () => {
    const old = await west.trustRoot();
    const [fingerprint] = fingerprintsOf([old]);
    const revoke = (value) =>
      east.admin.mergePatch(
        CLUSTERS,
        { namespace: "east", name: "east" },
        { metadata: { annotations: { [revocationOf(fingerprint)]: value } } },
        { fieldManager: "quorate-plugin" },
      );
    await revoke("west");
    await untilLinked(east, "west", false);
    await until("the reason", async () =>
      (await untilLinked(west, "east", false))?.every(({ reason }) => reason === "PeerNotTrusted"),
    );
    await until("NotTrusted", async () =>
      findCondition(await east.get(CLUSTER_PEERS, "west"), "Ready")?.message.includes("has only revoked authorities"),
    );
    await revoke(null);
    await untilLinked(east, "west", true);
    await east.patch(CLUSTER_PEERS, "west", { spec: { trustRoots: [] } });
    await untilLinked(east, "west", false);
    await east.patch(CLUSTER_PEERS, "west", { spec: { trustRoots: [old] } });
    await untilLinked(west, "east", true);
    await west.patch(CLUSTERS, "west", { metadata: { annotations: { [RETIRE_AUTHORITY_ANNOTATION]: fingerprint } } });
    const root = await until("a new authority", async () => [await west.trustRoot()].find((each) => each !== old));
    await east.patch(CLUSTER_PEERS, "west", { spec: { trustRoots: [old, root] } });
    await write(east).then(() => send(east));
    await east.patch(CLUSTER_PEERS, "west", { spec: { trustRoots: [root] } });
    await write(east).then(() => send(east));
    await until("Ready", async () => findCondition(await east.get(CLUSTER_PEERS, "west"), "Ready")?.status === "True");
    // The standby's hosts must also accept each other's new certificates.
    await untilCopied(east, west);
  });

  it("start the guests of one Promotion in their order", async () => {
    const names = ["last", "first", "second"];
    for (const name of names) await createGuest(east, name);
    await east.patch(GUESTS, "first", { spec: { startOrder: 1 } });
    await east.patch(GUESTS, "second", { spec: { startOrder: 2 } });
    await east.create(MIRRORS, "ordered", { peerName: "west", guestNames: names, schedule: "yearly" });
    for (const name of names) await untilStatus(west, "a copy", ({ dataTime }) => dataTime, name);
    await west.create(PROMOTIONS, "ordered", { mirrorName: "ordered" });
    const started = new Set<string>();
    await until("all to run", async () => {
      const fresh = names.filter((name) => runsAt(west, name) && !started.has(name));
      for (const name of fresh) started.add(name);
      return started.size === names.length;
    });
    assert.deepEqual([...started], ["first", "second", "last"]);
    assert.ok(!names.some((name) => runsAt(east, name)));
  });

  it("create an unmirrored volume empty, also at failback", async () => {
    const scratch = { name: "scratch", storageName: "tank", size: "4Mi", replicate: false, ifMissing: "CreateEmpty" };
    const volumes = [{ name: "root", storageName: "tank", size: "4Mi" }, scratch];
    const spec = { runStrategy: "Always", resources: { cpu: 1, memory: "96Mi" }, machine: { driver: "QEMU" }, volumes };
    await east.create(GUESTS, "cache", spec);
    const onDisk = async (line: string) =>
      (await untilRuns(east, "cache")).sh(`${line}${await diskOf(east, "scratch", "cache")}`);
    await onDisk("echo stale | dd conv=notrunc,nocreat,fsync of=");
    await east.create(MIRRORS, "cache", { peerName: "west", guestNames: ["cache"], schedule: "yearly" });
    await untilStatus(west, "a copy", ({ dataTime }) => dataTime, "cache");
    for (const site of [west, east]) await promote(site, {}, "cache");
    assert.doesNotMatch(await onDisk("head -c 5 "), /stale/);
  });

  // ZFS in user space gives an unprivileged container no rights.
  if (underTest.name === "btrfs")
    it("take a container's file system there and back", async () => {
      const volumes = [{ name: "root", storageName: "tank", size: "16Mi" }];
      const resources = { cpu: 1, memory: "96Mi" };
      await east.create(GUESTS, "box", { runStrategy: "Always", resources, container: {}, volumes });
      const inRoot = async (site: PlayedSite, line: string) => {
        const host = await untilRuns(site, "box");
        const id = { vmid: (await site.get(GUESTS, "box"))?.status?.vmid ?? 0, volume: "root" };
        const { path } = await host.storage.activate(id, (await site.get(GUESTS, "box"))?.metadata.uid);
        return host.sh(`cd ${path}; ${line}`);
      };
      await inRoot(east, "echo east >note; ln -s note link; chown 100000 note");
      await east.create(MIRRORS, "box", { peerName: "west", guestNames: ["box"], schedule: "yearly" });
      await untilStatus(west, "a copy", ({ dataTime }) => dataTime, "box");
      await promote(west, {}, "box");
      await inRoot(west, "echo west >>link");
      await promote(east, {}, "box");
      assert.equal(await inRoot(east, "cat link; stat -c %u note"), "east\nwest\n100000");
      assert.equal((await status(west, "box")).sent?.full, false);
    });

  it("leave no snapshot on a guest's disks when its mirror has ended", async () => {
    await replicate(east);
    const host = await untilRuns(east);
    const vmid = (await status(east)).vmid ?? 0;
    await east.admin.delete(MIRRORS, { namespace: east.name, name: "all" });
    await east.admin.delete(GUEST_MIRRORS, { namespace: east.name, name: "web" });
    // On ZFS, a recovery point keeps the snapshot from which it branches.
    for (const { metadata } of await east.list(RECOVERY_POINTS))
      await east.patch(RECOVERY_POINTS, metadata.name, { spec: { state: "Discarded" } });
    await until("the snapshots to go", async () => {
      const disks = await host.storage.inspect(VOLUMES.map((volume) => ({ vmid, volume })));
      return disks.every(({ exists, versions }) => exists && !versions.some(({ job }) => job === `${vmid}-mirror`));
    });
    await write(east);
    assert.equal((await replicate(east))?.full, false);
  });
});
