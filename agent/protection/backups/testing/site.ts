/**
 * A one-node cluster with a settable clock, so that days pass in seconds. The controller's planners, the agent's work,
 * btrfs and restic are real. The API server is simulated, and the guest "web" is a disk that the test writes.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { planBackups } from "../../../../controllers/backups/backups.ts";
import { planPolicy, planStore } from "../../../../controllers/backups/policies.ts";
import { timeOf, type World } from "../../../../controllers/backups/world.ts";
import {
  BACKUP_POLICIES,
  BACKUP_STORES,
  BACKUPS,
  type Backup,
  CLUSTERS,
  type Condition,
  findCondition,
  GUESTS,
  stableUid,
} from "../../../../crds/index.ts";
import { resticBinary } from "../../../../e2e/tools/index.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { classify } from "../../../../lib/errors.ts";
import { execute, type KubeObject, type ResourceType, SECRETS, type Write } from "../../../../lib/kube/index.ts";
import { processLog } from "../../../../lib/log.ts";
import { MemoryApi } from "../../../../simulator/api/memory-api.ts";
import { SnapshotMutex } from "../../../replication/jobs/index.ts";
import { GuestLocks, patchStatus } from "../../../runtime/index.ts";
import { Storages } from "../../../storage/drivers/index.ts";
import { type StorageHost, startBtrfsNode } from "../../../storage/drivers/testing/index.ts";
import { ConsistentSets } from "../../snapshots/index.ts";
import { releaseSnapshots, takeSnapshot, upload } from "../backup-work.ts";
import { type BackupParts, phaseOf, withStore } from "../parts.ts";
import { serveStore } from "../store-work.ts";
import { digestOf, STORAGES, VOLUME } from "./index.ts";

export const [HOUR_MS, DAY_MS, DISK_BYTES] = [3_600_000, 86_400_000, 4 * 2 ** 20];
/** The initial time of the test clock, a Thursday. */
export const START_MS = Date.parse("2026-01-01T00:00:00Z");

const namespace = "lab";
const log = processLog("test").child({}, { level: "silent" });
const signal = new AbortController().signal;
const volumes = [{ name: "root", storageName: "tank", size: "4Mi" }];
const storageConfigs = [STORAGES.Btrfs, { name: "nas", type: "Directory", path: "/srv/nas", shared: true }];
const STEPS: Record<string, typeof upload> = { Snapshotting: takeSnapshot, Running: upload };

export class Site {
  nowMs = START_MS;
  readonly clock = { ...systemClock, wallMs: () => this.nowMs };
  readonly api = new MemoryApi(this.clock, { uidPrefix: randomUUID().slice(0, 8) });
  readonly client = this.api.client();
  /** The digest of the disk at the time of each backup, by backup id. */
  readonly digests = new Map<string, string>();
  machine!: StorageHost;
  parts!: BackupParts;
  disk = "";

  /** @param store the spec of BackupStore "vault" @param policy extra spec fields of BackupPolicy "nightly" */
  static async start(store: object, policy: object = {}): Promise<Site> {
    const site = new Site();
    site.machine = await startBtrfsNode(400 * 2 ** 20);
    await site.sh("for folder in /var/cache /var/lib /srv; do mount -t tmpfs tmpfs $folder; done; mkdir /srv/nas");
    await site.create(SECRETS, "vault", { data: { RESTIC_PASSWORD: btoa("correct horse") } });
    await site.apply(store, policy);
    site.parts = await partsOf(site);
    const guest = stableUid(site.get(GUESTS, "web"));
    const volume = await site.parts.storages.of("tank")?.ensureVolume(VOLUME, { sizeBytes: DISK_BYTES, guest });
    site.disk = volume?.path ?? assert.fail("no storage");
    return site;
  }

  /** Creates the objects of the cluster. @param metadata extra metadata for the Cluster and the Guest */
  async apply(store: object, policy: object, metadata: { cluster?: object; guest?: object } = {}): Promise<void> {
    await this.create(CLUSTERS, "lab", { metadata: metadata.cluster, spec: { storages: storageConfigs } });
    const spec = { resources: { cpu: 1, memory: "96Mi" }, machine: { driver: "QEMU" }, volumes };
    await this.create(GUESTS, "web", { metadata: metadata.guest, spec });
    await this.setStatus(GUESTS, "web", { nodeName: "n1", lastNodeName: "n1", vmid: 100, volumes });
    const verification = { schedule: "sun 05:00", timeZone: "UTC", dataPercent: 10 };
    await this.create(BACKUP_STORES, "vault", { spec: { secretName: "vault", verification, ...store } });
    const nightly = { guestSelector: {}, storeName: "vault", schedule: "02:00", timeZone: "UTC" };
    await this.create(BACKUP_POLICIES, "nightly", { spec: { ...nightly, ...policy } });
  }

  create(type: ResourceType, name: string, object: { metadata?: object | undefined; spec?: object; data?: object }) {
    const metadata = { namespace, name, ...object.metadata };
    return this.client.create(type, { ...object, metadata }, { fieldManager: "test" });
  }

  patch(type: ResourceType, name: string, change: object) {
    return this.client.mergePatch(type, { namespace, name }, change, { fieldManager: "test" });
  }

  setStatus(type: ResourceType, name: string, status: object) {
    return this.client.mergePatch(
      type,
      { namespace, name },
      { status },
      { fieldManager: "test", subresource: "status" },
    );
  }

  get<T extends KubeObject>(type: ResourceType<T>, name: string): T {
    return this.api.peek(type, { namespace, name }) ?? assert.fail(`there is no ${type.kind} "${name}"`);
  }

  /** A condition's status and reason, such as `True/Available`. */
  condition(
    type: string,
    kind: ResourceType<KubeObject & { status?: { conditions?: Condition[] } }> = BACKUP_STORES,
    name = "vault",
  ): string {
    const found = findCondition(this.get(kind, name), type);
    return `${found?.status}/${found?.reason}`;
  }

  /** The Backups in this phase, oldest first. */
  backups(phase = "Completed") {
    const those = this.api.all(BACKUPS).filter(({ status }) => status?.phase === phase);
    return those.toSorted((a, b) => timeOf(a) - timeOf(b));
  }

  async sh(line: string): Promise<string> {
    return (await this.machine.host.run("sh", ["-ec", line], { timeoutMs: 300_000 })).stdout;
  }

  /** Writes one MiB of random data to the guest's disk, at this offset in MiB. */
  write(mib: number): Promise<string> {
    return this.sh(`dd if=/dev/urandom of=${this.disk} bs=1M seek=${mib} count=1 conv=notrunc,fsync status=none`);
  }

  world(): World {
    const { api } = this;
    return {
      namespace,
      clusters: api.all(CLUSTERS),
      guests: api.all(GUESTS),
      backupStores: api.all(BACKUP_STORES),
      backupPolicies: api.all(BACKUP_POLICIES),
      backups: api.all(BACKUPS),
      backupsOf: Map.groupBy(api.all(BACKUPS), ({ spec }) => spec.guestName),
      inventories: [],
      guestMirrors: [],
      resources: [],
      jobs: [],
      alive: ["n1"],
      isLost: () => false,
      wallMs: this.nowMs,
    };
  }

  /** Sets the clock, and lets the controller and the agent work until they have nothing to do. */
  async at(day: number, hour: number): Promise<void> {
    this.nowMs = START_MS + day * DAY_MS + hour * HOUR_MS;
    for (let round = 0; round < 100; round++) {
      const before = JSON.stringify(this.world());
      const world = this.world();
      const plans = [
        planStore(world, this.get(BACKUP_STORES, "vault")),
        planPolicy(world, this.get(BACKUP_POLICIES, "nightly"), world.guests),
      ];
      for (const work of [...plans.flat(), ...planBackups(world)])
        if (work.verb !== "tell") await execute(this.client, work as Write);
      for (const backup of this.api.all(BACKUPS)) await this.#work(backup);
      if (JSON.stringify(this.world()) !== before) continue;
      const store = this.get(BACKUP_STORES, "vault");
      if (store.status?.request === store.status?.servedRequest)
        return releaseSnapshots(this.parts, this.get(GUESTS, "web"));
      // Store errors are ignored here, because the BackupStore's conditions show them.
      await serveStore(this.parts, store, signal).catch((error) => {
        if (!classify(error).reason.startsWith("Store")) throw error;
      });
    }
    throw new Error("the cluster does not settle");
  }

  /** Whether restoring the backup yields exactly what the disk held. */
  restores({ status: { id = "" } = {} }: Backup): Promise<boolean> {
    return withStore(this.parts, "vault", signal, async (repository) => {
      await this.sh("rm -rf /run/download*; mkdir /run/download; touch /run/download.raw");
      const target = { name: "root", path: "/run/download.raw", scratch: "/run/download" };
      await repository.load(await repository.open({ id, guest: "web", namespace }), [target]);
      return digestOf(this.machine.host, target.path) === this.digests.get(id);
    }).catch(() => false);
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.machine[Symbol.asyncDispose]();
  }

  async #work(backup: Backup): Promise<void> {
    const step = STEPS[backup.status?.phase ?? ""];
    if (step === undefined) return;
    const fail = (error: unknown) => phaseOf(this.parts, backup, "Failed", classify(error));
    const status: { id?: string; phase?: string } = await step(this.parts, backup, signal).catch(fail);
    if (status.id !== undefined) this.digests.set(status.id, digestOf(this.machine.host, this.disk));
    await patchStatus(this.parts, BACKUPS, backup, status);
  }
}

async function partsOf(site: Site): Promise<BackupParts> {
  const { api, client, clock } = site;
  const { host } = site.machine;
  const cluster = () => site.get(CLUSTERS, "lab");
  const storages = new Storages({ host, node: "n1", cluster });
  const snapshotMutex = (vmid: number) => SnapshotMutex.of(host, vmid);
  return {
    node: "n1",
    namespace,
    host,
    client: client as BackupParts["client"],
    secrets: client,
    clock,
    log,
    storages,
    restic: await resticBinary(),
    sets: new ConsistentSets({ host, clock }, { storage: (name) => storages.of(name), snapshotMutex }),
    caches: {
      subscribe: () => () => {},
      cluster,
      isAdopted: () => true,
      jobs: () => [],
      nodes: () => [],
      resource: () => undefined,
      guests: () => api.all(GUESTS),
      guest: (name: string) => api.peek(GUESTS, { namespace, name }),
    },
    locks: new GuestLocks(clock),
    drivers: { quiesce: async () => async () => {} },
    stopped: { isAtRest: async () => false, whileStopped: () => assert.fail("the guest runs") },
    finalSync: async () => undefined,
  };
}
