import type { Host } from "../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import type { Properties, ZfsCli } from "./zfs-cli.ts";
import type { ZfsFormat } from "./zfs-formats.ts";
import type { ZfsHolds } from "./zfs-holds.ts";
import type { ZfsKeys } from "./zfs-keys.ts";
import type { ZfsStaging } from "./zfs-staging.ts";

/** What all parts of one storage share. */
export interface ZfsParts {
  readonly host: Host;
  readonly zfs: ZfsCli;
  /** The volumes are right below it. */
  readonly dataset: string;
  /** Of its disks. */
  readonly format: ZfsFormat;
  /** Of the dataset with these properties. @param asFileSystem it is one, even if it does not say so yet */
  readonly formatOf: (own: Properties | undefined, asFileSystem?: boolean) => ZfsFormat;
  readonly keys: ZfsKeys;
  readonly holds: ZfsHolds;
  readonly staging: ZfsStaging;
  readonly volumes: Pick<StorageDriver, "inspect">;
}
