import { type Guest, isNewestOn, placedSpec, unusedVolumes } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import { type GuestVolume, newestRun, type Storages, type VolumeState } from "../../storage/drivers/index.ts";

interface Parts extends Pick<NodeContext, "node" | "clock"> {
  readonly storages: Pick<Storages, "of" | "localVolumes">;
}

/**
 * Keeps a never-attached volume from blocking a start when its local copy is missing or outdated. Such a volume is left
 * out of the returned Guest's status, so the start creates it empty. An outdated copy becomes a recovery point.
 */
export async function withoutUnusedGaps(guest: Guest, { node, clock, storages }: Parts): Promise<Guest> {
  const unused = unusedVolumes(guest);
  if (unused.size === 0) return guest;
  const disks: { ref: GuestVolume; state: VolumeState }[] = [];
  for (const ref of storages.localVolumes(guest))
    for (const state of (await storages.of(ref.storage)?.inspect([ref])) ?? []) disks.push({ ref, state });
  const set = newestRun(disks.flatMap(({ ref, state }) => (unused.has(ref.volume) ? [] : state)));
  const gaps = new Set<string>();
  for (const { ref, state } of disks.filter(({ ref }) => unused.has(ref.volume))) {
    const fits = set === undefined || state.versions.some(({ name }) => name === set.name);
    if (state.exists && (fits || isNewestOn(node, guest, ref.volume))) continue;
    gaps.add(ref.volume);
    if (state.replicaOf !== undefined && state.guest === guest.metadata.uid)
      await storages.of(ref.storage)?.replication?.setAside(ref, clock.wallMs());
  }
  const volumes = (guest.status?.volumes ?? []).filter(({ name }) => !gaps.has(name));
  // Pin each volume's storage in the spec, so that a volume omitted from the status is recreated on the same storage.
  return { ...guest, spec: placedSpec(guest), status: { ...guest.status, volumes } };
}
