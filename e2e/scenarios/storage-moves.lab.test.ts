/**
 * Volumes of running guests move between real storages, also while hosts fail. Each step builds on the previous one.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { PATHS } from "../../agent/runtime/index.ts";
import { findCondition } from "../../crds/index.ts";
import { ensureDebianContainer, type Lab, type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed, NAMESPACE } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { RecordClient } from "./live-clients.ts";
import { PATIENCE_MS, startLiveGuest } from "./live-guest.ts";
import { sceneOf } from "./scene.ts";
import { hostOf, SHARED, untilOnline } from "./shared-guest.ts";
import { witnessOf } from "./twice.ts";
import { explainFailures, stop } from "./web1.ts";

const NAME = "moved";
const JOB = `${NAME}.n2`;
const VOLUMES = ["root", "records"];
const BTRFS = ["old", "new"].map((name) => ({ name, type: "Btrfs", path: `/srv/btrfs/${name}` }));

async function install(lab: Lab): Promise<Installed> {
  mkdirSync(join(lab.shared, SHARED), { recursive: true });
  for (const host of lab.hosts) await host.run("mkdir", ["-p", ...BTRFS.map(({ path }) => path)]);
  const installed = await Installed.install(lab);
  const shared = { name: SHARED, type: "Directory", path: `/srv/shared/${SHARED}`, shared: true };
  await installed.applyCluster({ storages: [STORAGES[0], ...BTRFS, shared] });
  await installed.untilQuorate(PATIENCE_MS);
  return installed;
}

function journalOn(host: LabHost): string | undefined {
  try {
    return JSON.parse(readFileSync(host.diskPath(`${PATHS.volumeMoves}/${NAMESPACE}.${NAME}.json`), "utf8")).phase;
  } catch {
    return undefined;
  }
}

describe("a storage move", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("storage-moves", install);
  explainFailures(() => scene().installed, "guests,haresources,replicationjobs,recoverypoints,diskinventories");
  let address: string;
  let client: RecordClient;
  let boot: string;

  const until = <T>(what: string, check: () => T | Promise<T>, intervalMs = 500) =>
    waitFor(check, PATIENCE_MS, what, { intervalMs });
  const plugin = async (...words: string[]) =>
    (await scene().installed.startPlugin(words, { timeout: 300_000 })).stdout;
  const move = (storage: string) => plugin("move-disk", NAME, "records", "--to", storage);
  const patch = (change: object) =>
    scene().installed.kubectl(["patch", "guest", NAME, "--type=json", "-p", JSON.stringify([change])]);
  const edit = (value: string, volume = "records") =>
    patch({ op: "replace", path: `/spec/volumes/${VOLUMES.indexOf(volume)}/storageName`, value });
  const guest = () => scene().installed.guest(NAME);
  const storage = async () => (await guest()).status?.volumes?.find(({ name }) => name === "records")?.storageName;
  const untilMovedTo = (name: string) =>
    until(
      `the move to ${name}`,
      async () => (await storage()) === name && findCondition(await guest(), "VolumesMoved")?.status === "True",
    );
  const hasDisk = async (host: LabHost, on: string, volume = "records") =>
    (await host.output("ls", [`/srv/btrfs/${on}`]))
      .split("\n")
      .includes(`vm-${(await guest()).status?.vmid}-${volume}`);

  /** @returns the last record that the guest has on both volumes */
  async function connect(): Promise<number> {
    client?.[Symbol.dispose]();
    const connected = await RecordClient.connect(scene().lab, address);
    [client, boot] = [connected.client, connected.found.boot];
    return Math.min(...connected.found.last);
  }

  async function assertUndisturbed(): Promise<void> {
    await client.writesOn();
    const { acknowledged } = client;
    const found = await client.check();
    assert.equal(found.boot, boot);
    assert.ok(Math.min(...found.last) >= acknowledged, `the records end at ${found.last} of ${acknowledged}`);
  }

  before(async () => {
    const spec = { name: NAME, storageName: "old", copies: ["n2"], records: { size: "32Mi" } };
    address = await startLiveGuest(scene().installed, spec);
    await scene().installed.patch("haresource", NAME, { failback: "Never" });
    await connect();
  });
  after(() => client?.[Symbol.dispose]());

  it("takes snapshots along to a storage of the same type, and names them otherwise", async () => {
    const { lab, installed } = scene();
    await installed.apply({ kind: "GuestSnapshot", metadata: { name: "before" }, spec: { guestName: NAME } });
    await installed.kubectl(["wait", "guestsnapshot/before", "--for=condition=Ready", "--timeout=90s"], {
      timeoutMs: PATIENCE_MS,
    });
    await assert.rejects(move("tank"), /before/);
    await move("new");
    await assertUndisturbed();
    const [point] = await installed.untilRecoveryPoints("n1", 1);
    assert.match(JSON.stringify(point), /"Moved"/);
    await until("the old copy to go", async () => !(await hasDisk(lab.host("n2"), "old")));
    await installed.replicate(JOB, PATIENCE_MS);

    const { acknowledged } = client;
    await stop(installed, NAME);
    await plugin("snapshot", "restore", "before");
    await plugin("start", NAME);
    assert.ok((await connect()) < acknowledged);
    await installed.kubectl(["delete", "guestsnapshot", "before"], { timeoutMs: PATIENCE_MS });
  });

  // Not earlier: a guest with a volume on shared storage has no snapshots.
  it("leaves the guest ready for a restart with a further volume", async () => {
    const { installed } = scene();
    const value = { name: "witness", storageName: SHARED, size: "1Mi" };
    await stop(installed, NAME);
    await patch({ op: "add", path: "/spec/volumes/-", value });
    await plugin("start", NAME);
    await connect();
    await installed.replicate(JOB, PATIENCE_MS);
    await assertUndisturbed();
  });

  it("loses no request of the guest in the pauses of many runs", async () => {
    for (let run = 0; run < 50; run++) await scene().installed.replicate(JOB, PATIENCE_MS);
    await assertUndisturbed();
  });

  it("is cancelled by reverting the edit", async () => {
    const { lab, installed } = scene();
    await installed.patch("replicationjob", JOB, { bandwidth: "100k" });
    await edit("new", "root");
    await until("the copy", async () => (await guest()).status?.volumeMoves?.[0]?.phase === "Replicating");
    await edit("old", "root");
    await installed.patch("replicationjob", JOB, { bandwidth: null });
    for (const host of lab.hosts)
      await until("the clean-up", async () => journalOn(host) === undefined && !(await hasDisk(host, "new", "root")));
    assert.equal((await guest()).status?.volumes?.[0]?.storageName, "old");
    await assertUndisturbed();
  });

  it("is refused by a storage without space, and leaves no disk there", async () => {
    const zfs = (...args: string[]) =>
      scene()
        .lab.host("n1")
        .output("zfs", [...args, "tank/guests"]);
    await zfs("set", "quota=1M");
    await assert.rejects(plugin("move-disk", NAME, "root", "--to", "tank"), /free space/);
    await plugin("move-disk", NAME, "root", "--to", "old");
    await until("the clean-up", async () => !(await zfs("list", "-r")).includes("-root"));
    await zfs("set", "quota=none");
    await assertUndisturbed();
  });

  it("leads to ZFS, to shared storage and back", async () => {
    for (const name of ["tank", SHARED, "new"]) {
      await move(name);
      assert.equal(await storage(), name);
      await assertUndisturbed();
    }
  });

  const STEPS: Record<string, (source: LabHost) => boolean> = {
    "the copy begins": (source) => journalOn(source) !== undefined,
    "the machine switches": (source) => (journalOn(source) ?? "Copying") !== "Copying",
    "the host has recorded the switch": (source) => journalOn(source) === "Recorded",
  };
  for (const [step, hasReached] of Object.entries(STEPS))
    it(`loses no replicated record if the host fails when ${step}, and is completed`, async (t) => {
      const { installed } = scene();
      const [source, to] = [await hostOf(installed, NAME), (await storage()) === "new" ? "old" : "new"];
      const replicated = client.acknowledged;
      await installed.replicate(JOB, PATIENCE_MS);
      await client.writesOn();
      const beforeMove = client.acknowledged;
      await Promise.all([edit(to), until(step, () => hasReached(source), 2).then(() => source.powerOff())]);
      const phase = journalOn(source);
      await until("the failover", async () => (await guest()).status?.nodeName !== source.name);
      const found = await connect();
      t.diagnostic(`${phase}: ${found} records; ${replicated} before the last run, ${beforeMove} before the move`);
      assert.ok(found >= (phase === "Copying" ? replicated : beforeMove));
      await source.powerOn();
      await untilOnline(installed, source, PATIENCE_MS);
      await untilMovedTo(to);
      await installed.replicate(JOB, PATIENCE_MS);
      await assertUndisturbed();
      assert.equal(witnessOf(scene().lab, SHARED).twice, undefined, "the guest met itself");
    });

  it("restarts a container once, with all its files, which its copy has too", async () => {
    const { lab, installed } = scene();
    await installed.offerImage("debian", await ensureDebianContainer(console.log));
    const flags = ["--image=debian", "--storage=old", "--disk=400Mi", "--bridge=br0", "--node=n3", "--ha"];
    await plugin("create", "container", "small", ...flags);
    const inside = (line: string) => plugin("exec", "-n", NAMESPACE, "small", "--", "sh", "-ec", line);
    const show = "cat /srv/file; getfacl -p /srv/file";
    const files = await inside(`echo kept >/srv/file; chown mail /srv/file; setfacl -m u:backup:rw /srv/file; ${show}`);
    const spec = { guestName: "small", targetNodeName: "n2" };
    await installed.apply({ kind: "ReplicationJob", metadata: { name: "small.n2" }, spec });
    await installed.replicate("small.n2", PATIENCE_MS);
    const run = async () => (await installed.guest("small")).status?.run?.number ?? 0;
    const first = await run();
    await plugin("move-disk", "small", "root", "--to", "new");
    await until("the restart", async () => (await run()) > first);
    assert.equal(await until("its files", () => inside(show)), files);
    assert.equal(await run(), first + 1);
    assert.equal((await installed.guest("small")).status?.volumes?.[0]?.storageName, "new");
    await lab.host("n3").powerOff();
    await installed.untilRunning("small", PATIENCE_MS, "n2");
    assert.equal(await until("its files after a failover", () => inside(show)), files);
  });
});
