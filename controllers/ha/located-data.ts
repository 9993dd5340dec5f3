/** Locates the data of all guests. The work for a guest is repeated only when its own inputs change. Pure. */
import { type DataSources, dataByNode, type Guest, isInFuture, type NodeData } from "../../crds/index.ts";
import { Memo, onceForEach } from "../../lib/memo.ts";

/** Node -> the state of a guest's disks there. */
export type LocatedData = Readonly<Record<string, NodeData>>;

type Places = DataSources & { readonly nodes: readonly string[] };

const located = new Memo<LocatedData>();
const layouts = new Memo<object>();

/** Splits an inventory into fingerprints: one for each disk, and one for what concerns all guests. */
const partsOf = onceForEach(({ metadata: { name }, status }: DataSources["inventories"][number]) => ({
  common: JSON.stringify([name, status?.storages]),
  disks: (status?.disks ?? []).map((disk) => ({ disk, fingerprint: JSON.stringify([name, disk]) })),
}));

/** Returns `dataByNode` as a function of a guest. */
export const dataLocator = onceForEach(({ cluster, inventories, nodes, wallMs }: Places) => {
  const parts = inventories.map(partsOf);
  // One identity stands for all inputs that the guests share.
  const layout = layouts.get(cluster.spec, [...nodes, ...parts.map(({ common }) => common)], () => ({}));
  const disks = Map.groupBy(
    parts.flatMap((part) => part.disks),
    ({ disk }) => disk.vmid,
  );
  return (guest: Guest): LocatedData => {
    const inputs: unknown[] = [layout];
    for (const { disk, fingerprint } of disks.get(guest.status?.vmid ?? 0) ?? [])
      inputs.push(fingerprint, isInFuture(disk.dataTime, wallMs));
    return located.get(guest, inputs, () =>
      Object.freeze(Object.fromEntries(dataByNode(guest, nodes, { cluster, inventories, wallMs }))),
    );
  };
});
