import type { Host } from "../../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import type { Properties, ZfsCli } from "./zfs-cli.ts";
import type { ZfsFormat } from "./zfs-formats.ts";
import type { ZfsHolds } from "./zfs-holds.ts";
import type { ZfsKeys } from "./zfs-keys.ts";
import type { ZfsStaging } from "./zfs-staging.ts";

/** The collaborators shared by all components of one ZFS storage. */
export interface ZfsParts {
  readonly host: Host;
  readonly zfs: ZfsCli;
  /** The storage's dataset, whose direct children are the volumes. */
  readonly dataset: string;
  /** The format of this storage's disks: files or zvols. */
  readonly format: ZfsFormat;
  /** Whether a dataset is handled as a disk or as a container's file system. `asFileSystem` forces the latter. */
  readonly formatOf: (own: Properties | undefined, asFileSystem?: boolean) => ZfsFormat;
  readonly keys: ZfsKeys;
  readonly holds: ZfsHolds;
  readonly staging: ZfsStaging;
  readonly volumes: Pick<StorageDriver, "inspect">;
}
