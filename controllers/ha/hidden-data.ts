/**
 * One volume can make a node's newest run unusable, for example if the run lacks a volume that was added again. A
 * failover to older data elsewhere then needs consent. Pure.
 */
import {
  type DataSources,
  type DiskReport,
  disksOf,
  type Guest,
  isFurther,
  newVolumes,
  requiredVolumes,
  stateOn,
  type UsableData,
} from "../../crds/index.ts";
import { Memo } from "../../lib/memo.ts";
import { limitTo } from "./limit-to.ts";
import type { LocatedData } from "./located-data.ts";

type Limit = ReturnType<typeof limitTo> & { readonly hidingVolume: string };

const limits = new Memo<Limit | undefined>();

/** @param data the result of `dataLocator`, whose identity changes with everything that matters in `sources` */
export function limitByHiddenData(guest: Guest, data: LocatedData, sources: DataSources): Limit | undefined {
  return limits.get(guest, [data], () => {
    const older = Object.values(data).filter((copy): copy is UsableData => copy.is === "Older");
    const hidden = hiddenDisks(guest, data, sources);
    const head = stateOn(guest, guest.status?.lastNodeName, sources.inventories);
    const lacks = (copy: UsableData, disk: DiskReport) => isFurther(disk, { ...copy, ...copy.chosen }, head);
    // Without any usable copy, the limit still names the volume for the condition `Fresh`.
    const unmet = hidden.find(({ disk }) => older.length === 0 || older.some((copy) => lacks(copy, disk)));
    const accepts = (copy: UsableData) => !hidden.some(({ disk }) => lacks(copy, disk));
    return unmet && { ...limitTo(data, accepts), hidingVolume: unmet.hidingVolume };
  });
}

/** The intact copies on nodes where another volume keeps the guest from starting. */
function hiddenDisks(guest: Guest, data: LocatedData, { cluster, inventories }: DataSources) {
  const withData = requiredVolumes(cluster, guest).filter(({ name }) => !newVolumes(guest).has(name));
  return inventories.flatMap(({ metadata, status: { disks = [], storages = [] } = {} }) => {
    const found = data[metadata.name];
    if (found === undefined || "rank" in found) return [];
    const isOnIt = ({ storageName }: { storageName: string }) => storageName === found.volume.storageName;
    // If a storage with a part of the data has failed, the rest is of no use.
    if (found.is === "StorageFailed" && withData.some(isOnIt)) return [];
    return disksOf(guest, disks)
      .filter(({ role, includedSessionIds }) => role === "Copy" || (role === "Own" && includedSessionIds))
      .filter(({ volume }) => withData.some(({ name }) => name === volume))
      .filter(({ storageName }) => storages.some(({ name, state }) => name === storageName && state === "Available"))
      .map((disk) => ({ disk, hidingVolume: found.volume.name }));
  });
}
