import { PATHS } from "../../../runtime/index.ts";
import type { ReplicatingDriver, TrialArea } from "../driver.ts";
import { TRIAL_AREA } from "../names.ts";
import { AUTO_SNAPSHOT_PROPERTY, asOptions } from "./zfs-cli.ts";
import type { ZfsParts } from "./zfs-parts.ts";
import { snapshotsIn } from "./zfs-rollbacks.ts";

/** How deep datasets nest below the storage trial's dataset. The deepest are `.quorate-recv/<volume>`. */
const DEPTH = 2;

/** The trial area of a ZFS storage. @param open creates a driver for the area's dataset */
export function zfsTrialArea({ host, zfs, holds, dataset }: ZfsParts, open: () => ReplicatingDriver): TrialArea {
  const area = `${dataset}/${TRIAL_AREA}`;
  // Mount the trial's volumes outside the storage's mountpoint, where a late mount of the pool would hide them.
  const mountpoint = `${PATHS.scratch}/trial.${dataset.replaceAll("/", "+")}`;
  return {
    async create() {
      await zfs.change(
        "create",
        ...asOptions({ mountpoint, canmount: "off", [AUTO_SNAPSHOT_PROPERTY]: "false" }),
        area,
      );
      return [open(), open()];
    },
    async remove() {
      if (!(await zfs.datasets(dataset, 1)).has(area)) return;
      await holds.releaseAll(snapshotsIn(await zfs.properties([...(await zfs.datasets(area, DEPTH))])));
      await zfs.change("destroy", "-r", area);
      await host.run("rm", ["-rf", "--one-file-system", "--", mountpoint], { timeoutMs: 30_000 });
    },
  };
}
