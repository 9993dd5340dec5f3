import { branchConformance, replicationConformance, storageConformance } from "../testing/conformance.ts";
import { startZfsFuseHost, zfsFuseMissing } from "../testing/index.ts";
import { openStorage } from "../testing/open-storage.ts";

/** Two datasets of one pool, which know nothing of each other. */
const open = async () => {
  const { host, zfs, ...machine } = await startZfsFuseHost();
  await zfs("create", "tank/others");
  const [here, there] = [
    openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" }),
    openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/others" }),
  ] as const;
  return {
    host,
    here,
    there,
    userSnapshot: ({ vmid, volume }: { vmid: number; volume: string }, name: string) =>
      zfs("snapshot", `tank/guests/vm-${vmid}-${volume}@${name}`),
    close: async () => machine[Symbol.asyncDispose](),
  };
};

storageConformance("ZFS", open, zfsFuseMissing());
replicationConformance("ZFS", open, zfsFuseMissing());
branchConformance("ZFS", open, zfsFuseMissing());
