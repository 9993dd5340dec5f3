/** A disk on a real storage and a real repository, for tests and benchmarks. */
import { createHash } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { BackupStoreSpec, ClusterStorage } from "../../../../crds/index.ts";
import { resticBinary, serverBinary } from "../../../../e2e/tools/index.ts";
import type { Host } from "../../../host/index.ts";
import {
  changesBetween,
  openScratch,
  removeScratch,
  type Snapshot,
  snapshotName,
} from "../../../storage/drivers/index.ts";
import { STORAGE_DRIVERS } from "../../../storage/drivers/registry.ts";
import { load, openBackup } from "../load.ts";
import { type Access, withRepository } from "../repository.ts";
import type { Restic } from "../restic.ts";
import { type SaveOrder, save } from "../save.ts";

export type { Restic };

export const STORAGES = {
  ZFS: { name: "tank", type: "ZFS", dataset: "tank/guests", shared: false },
  Btrfs: { name: "tank", type: "Btrfs", path: "/run/pool/guests", shared: false },
} as const;
export const VOLUME = { vmid: 100, volume: "root" };

/** A repository with two backups of format 1. Never change it. Its key has the lowest cost of scrypt. */
export const RELEASED = join(import.meta.dirname, "../testdata/format-1");

/** Creates an empty repository with the cheap key of `RELEASED`, which saves half a second per restic call. */
export function quickRepository(folder: string): void {
  for (const name of ["config", "keys"]) cpSync(join(RELEASED, name), join(folder, name), { recursive: true });
}

export function storeAt(host: Host, location: Partial<BackupStoreSpec>, keys: Record<string, string> = {}) {
  const texts = Object.entries({ RESTIC_PASSWORD: "correct horse", ...keys });
  const secret = Object.fromEntries(texts.map(([key, text]) => [key, Buffer.from(text)]));
  const store = { metadata: { name: "vault" }, spec: { secretName: "vault", ...location } as BackupStoreSpec };
  return async <T>(work: (restic: Restic) => Promise<T>, other: Partial<Access> = {}) => {
    const signal = new AbortController().signal;
    return withRepository(
      { host, program: await resticBinary(), holder: "test", store, secret, signal, ...other },
      work,
    );
  };
}

export async function testDisk(host: Host, config: ClusterStorage, sizeBytes: number, work = "/run/work") {
  const storage = STORAGE_DRIVERS[config.type]?.(host, config, "n1");
  if (storage?.replication === undefined || storage.snapshots === undefined) throw new Error("no snapshots");
  const { replication, snapshots } = storage;
  const { path } = await storage.ensureVolume(VOLUME, { sizeBytes });
  let count = 0;
  return {
    path,
    storage,
    async snapshot() {
      const name = snapshotName("100-backup", 1.8e12 + ++count * 1000, new Set());
      await replication.snapshot([VOLUME], name, "100-backup");
      const version = (await storage.inspect([VOLUME]))[0]?.versions.at(-1);
      if (version === undefined) throw new Error("no snapshot");
      return version;
    },
    /** The command that sends the incremental stream between two snapshots. */
    send: (from: Snapshot, to: Snapshot) => replication.send(VOLUME, { from, to }),
    async save(restic: Restic, { id: to, name }: { id: string; name: string }, more: Partial<SaveOrder> = {}) {
      const changesSince = (from: string) => changesBetween(host, storage, { volume: VOLUME, from, to }, restic.signal);
      const disks = [{ name: "root", path: await snapshots.open(VOLUME, name, "test"), version: to, changesSince }];
      const label = {
        namespace: "lab",
        guest: "web",
        uid: "u100",
        name: `web-${count}`,
        timeMs: 1.8e12 + count * 1000,
      };
      const order = { label, disks, manifests: {}, folder: `${work}/stage`, lastBackupFile: `${work}/last`, ...more };
      return save(restic, order).finally(() => snapshots.close(VOLUME, "test"));
    },
    /** @returns the digest of the restored disk */
    async restored(restic: Restic, id: string) {
      const scratch = await openScratch(host, config, 100);
      const target = { name: "root", path: `${scratch}/disk.raw`, scratch };
      await host.run("touch", [target.path], { timeoutMs: 60_000 });
      await load(restic, await openBackup(restic, { id, guest: "web", namespace: "lab" }), [target]);
      const digest = digestOf(host, target.path);
      await removeScratch(host, config, 100);
      return digest;
    },
  };
}

export function digestOf(host: Host, path: string): string {
  return createHash("sha256")
    .update(readFileSync(host.path(path)))
    .digest("hex");
}

export const S3_KEYS = { AWS_ACCESS_KEY_ID: "quorate", AWS_SECRET_ACCESS_KEY: "not-a-real-key" };

/** The command line that starts SeaweedFS with S3 on port 8333 of this address. Its other ports are on loopback. */
export async function seaweedFs(folder: string, address = "127.0.0.1"): Promise<string[]> {
  const keys = Object.entries(S3_KEYS).map((pair) => pair.join("="));
  const server = ["server", `-dir=${folder}`, "-ip=127.0.0.1", "-master.telemetry=false", "-volume.max=0"];
  const s3 = ["-s3", `-s3.ip.bind=${address}`, "-master.volumeSizeLimitMB=256", "-volume.preStopSeconds=0"];
  return ["env", ...keys, await serverBinary("weed"), ...server, ...s3];
}
