import { PATHS } from "../../agent/runtime/index.ts";
import {
  BACKUP_IN_USE_LABEL,
  BACKUPS,
  DRILL_LABEL,
  GUEST_SNAPSHOTS,
  GUESTS,
  type Guest,
  syncInForce,
} from "../../crds/index.ts";
import { OPEN } from "../disks/memory-snapshots.ts";
import type { Stage } from "../stage.ts";
import { type Leak, leftOfMoves } from "../storage-moves/move-rules.ts";

const TEMPORARY = [`${PATHS.backups}/staging`, PATHS.scratch, PATHS.volumeMoves];

/** Finds leaked temporary snapshots, clones, locks and files. Call it once all operations have ended. */
export function leaksOf(world: Stage, lacksData: (guest: string) => boolean): Leak[] {
  const { api, disks, guests, nodes } = world;
  const all = api.all(GUESTS);
  const onHosts = [...nodes].flatMap(([node, { disk }]) => {
    const pools = disks.poolsOf(node);
    const isKnown = (vmid: number) => disks.writerOf(vmid, node) || all.some(({ status }) => status?.vmid === vmid);
    return [
      ...pools.flatMap(({ clones }) => [...clones.keys()]).filter((name) => name.includes(OPEN)),
      ...pools.flatMap(({ volumes }) => [...volumes]).flatMap(([name, { id }]) => (isKnown(id.vmid) ? [] : name)),
      ...[...guests.runningOn(node)].filter((name) => name.startsWith("drill-")),
      ...[...disks.sync.clones.values()]
        .filter((clones) => clones.node === node && guests.nodesOf(clones.guest).length > 0)
        .filter(({ id }) => !all.some((guest) => syncInForce(guest)?.id === id))
        .map(({ guest }) => `synchronous clones of ${guest}`),
      ...TEMPORARY.filter((folder) => disk.below(folder).size > 0),
    ].map((what) => ({ node, what }));
  });
  const ofGuests = all.flatMap((guest) => {
    const { metadata, status } = guest;
    return [
      ...(metadata.labels?.[DRILL_LABEL] === undefined ? [] : [`Guest ${metadata.name}`]),
      ...(status?.lock === undefined ? [] : [`lock ${status.lock} of ${metadata.name}`]),
      ...unusedSnapshots(guest, world),
    ].map((what) => ({ node: status?.nodeName, what }));
  });
  return [...onHosts, ...ofGuests, ...(world.scenario.cluster.movesVolumes ? leftOfMoves(world, lacksData) : [])];
}

/** Leaked snapshots on the guest's active disks: taken for a GuestSnapshot or Backup that no longer needs them. */
function unusedSnapshots({ metadata, status }: Guest, world: Stage): string[] {
  const { api, disks } = world;
  if (status?.nodeName === undefined || !world.isPrimary(metadata.name)) return [];
  const placed = disks.at(status.nodeName);
  const backups = api.all(BACKUPS).filter((each) => each.metadata.labels?.[BACKUP_IN_USE_LABEL] === "true");
  const used = new Set([...backups, ...api.all(GUEST_SNAPSHOTS)].map((each) => each.status?.snapshotName));
  return (disks.writers.get(metadata.name)?.volumes ?? []).flatMap((id) => {
    const { replicaOf, snapshots = [] } = placed.find(id) ?? {};
    const origins = new Set(placed.poolOf(id).clones.values());
    const left = snapshots.filter((each) => /-(user|backup)-/.test(each.name) && !used.has(each.name));
    // A snapshot is still needed as a clone's origin, or as the base of the next incremental replication to some node.
    const isNeeded = (each: (typeof left)[number]) => origins.has(each.id) || each.newestOn.length > 0;
    return replicaOf === undefined ? left.flatMap((each) => (isNeeded(each) ? [] : `${id.volume}@${each.name}`)) : [];
  });
}
