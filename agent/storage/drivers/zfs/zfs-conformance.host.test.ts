import { recoveryPointConformance, replicationConformance, storageConformance } from "../testing/conformance.ts";
import { openStorage } from "../testing/open-storage.ts";
import { retirementConformance } from "../testing/retirement-conformance.ts";
import { trialConformance } from "../testing/trial-conformance.ts";
import { anyZfs, underTest } from "../testing/under-test.ts";

/** Two datasets of one pool, which know nothing of each other. */
const open = async () => {
  const { host, zfs, ...machine } = await underTest.start(2 ** 29);
  await zfs("create", "tank/others");
  const [here, there] = [
    openStorage(host, { ...underTest.storage, dataset: "tank/guests" }),
    openStorage(host, { ...underTest.storage, dataset: "tank/others" }),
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

storageConformance("ZFS", open, anyZfs.skip);
replicationConformance("ZFS", open, anyZfs.skip);
recoveryPointConformance("ZFS", open, anyZfs.skip);
retirementConformance("ZFS", open, anyZfs.skip);
trialConformance(underTest.storage, "zfs list -H -r -t all -o name tank")("ZFS", open, anyZfs.skip);
