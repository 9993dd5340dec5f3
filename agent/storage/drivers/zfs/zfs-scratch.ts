import type { Host } from "../../../host/index.ts";
import { asOptions, ZfsCli } from "./zfs-cli.ts";
import { ATTRIBUTES } from "./zfs-file-system.ts";
import { ZfsKeys } from "./zfs-keys.ts";

/** A dataset for temporary files, encrypted like the storage's volumes. */
export function zfsScratch(host: Host, parent: string, name: string, keyFile: string | undefined) {
  const zfs = ZfsCli.of(host);
  const dataset = `${parent}/${name}`;
  return {
    async make(mountpoint: string): Promise<void> {
      const keys = await new ZfsKeys(zfs, keyFile).ofNewVolume(parent);
      const attributes = (await zfs.features()).openZfs && ATTRIBUTES;
      await zfs.change("create", ...asOptions({ ...keys, ...attributes, mountpoint }), dataset);
    },
    async remove(): Promise<void> {
      if ((await zfs.datasets(parent, 1)).has(dataset)) await zfs.change("destroy", "-r", dataset);
    },
  };
}
