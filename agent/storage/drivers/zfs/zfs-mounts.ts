import type { Host } from "../../../host/index.ts";
import { isWithin, mountsOf } from "../mounts.ts";
import type { ZfsCli } from "./zfs-cli.ts";

/** Mounts a dataset. Also succeeds if a concurrent `zfs mount -a` mounted it first. */
export async function mount(zfs: ZfsCli, dataset: string): Promise<void> {
  await zfs.change("mount", dataset).catch(async (error: unknown) => {
    if ((await zfs.own(dataset))?.get("mounted")?.value !== "yes") throw error;
  });
}

/**
 * Mounts a dataset's ancestors, which would hide it if they were mounted after it. That can happen when a pool is
 * imported late, because the ZFS import units mount nothing. Call this before using an inherited mountpoint.
 */
export async function mountParents(zfs: ZfsCli, host: Host, dataset: string): Promise<void> {
  const parents = [...dataset.matchAll(/\//g)].map(({ index }) => dataset.slice(0, index));
  if ((await mountsOf(host)).some(({ source }) => source === parents.at(-1))) return;
  const known = await zfs.propertiesOnlyOf(parents);
  const folder = known.get(parents.at(-1) ?? "")?.get("mountpoint")?.value ?? "";
  for (const parent of parents) {
    const value = (name: string) => known.get(parent)?.get(name)?.value ?? "";
    const mountpoint = value("mountpoint");
    const isPending = value("mounted") === "no" && value("canmount") === "on" && value("keystatus") !== "unavailable";
    if (!isPending || !mountpoint.startsWith("/") || !isWithin(mountpoint, folder)) continue;
    const { stdout } = await host.run("findmnt", ["--list", "--output=TARGET"], { timeoutMs: 30_000 });
    const wouldHide = stdout.split("\n").some((path) => isWithin(mountpoint, path));
    // Ignore a failed mount: a parent dataset that stays unmounted cannot hide the volumes mounted below it.
    if (!wouldHide) await zfs.change("mount", parent).catch(() => {});
  }
}
