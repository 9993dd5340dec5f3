import type { Host } from "../../host/index.ts";
import type { StorageDriver } from "../driver.ts";
import type { ZfsCli } from "./zfs-cli.ts";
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
  readonly format: ZfsFormat;
  readonly keys: ZfsKeys;
  readonly holds: ZfsHolds;
  readonly staging: ZfsStaging;
  readonly volumes: Pick<StorageDriver, "inspect">;
}
