/** Shell scripts for the baselines on each file system. All use Quorate's volume names. */
import type { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";

export type Side = "source" | "target";

export interface FileSystem {
  storage(side: Side): Parameters<typeof openStorage>[1];
  make(side: Side, file: string): string;
  /** A script that waits for pending writes and frees, so that they do not slow the next measurement. */
  readonly settle: string;
  /**
   * Makes snapshot number `n`, copies it durably, and removes the one before on both sides.
   * @param via runs a script on the target
   */
  pipe(volume: string, n: number, via: string): string;
  /** The established tool for the same task as `pipe`. */
  readonly tool: { readonly name: string; copy(volume: string): string };
  /** Removes the snapshots and the copy that `pipe` or the tool have made. */
  forget(volume: string): string;
  /** Fails unless the target has exactly one snapshot, and that has the same content as this disk. */
  compare(volume: string, disk: string): string;
}

const ZFS: FileSystem = {
  storage: (side) => ({ name: "tank", type: "ZFS", dataset: `${side}/guests` }),
  make: (side, file) => `zpool create -O atime=off -m /run/${side} ${side} ${file}; zfs create ${side}/guests`,
  settle: "zpool wait -t free target; zpool sync",
  pipe: (volume, n, via) => {
    const [from, to] = [`source/guests/${volume}`, `target/guests/${volume}`];
    const tidy = (dataset: string) => (n === 0 ? "true" : `zfs destroy ${dataset}@${n - 1}`);
    return `zfs snapshot ${from}@${n}
      zfs send ${n === 0 ? "" : `-i @${n - 1}`} ${from}@${n} | ${via} 'zfs receive -u ${to} && ${tidy(to)}'
      ${tidy(from)}`;
  },
  tool: {
    name: "syncoid",
    copy: (volume) =>
      `syncoid --quiet --compress=none --recvoptions=u source/guests/${volume} root@127.0.0.1:target/guests/${volume}`,
  },
  forget: (volume) => `zfs destroy source/guests/${volume}@%; zfs destroy -r target/guests/${volume}`,
  compare: (volume, disk) => `zfs clone "$(zfs list -H -t snapshot -o name target/guests/${volume})" target/compared
    cmp ${disk} /run/target/compared/disk.raw; zfs destroy target/compared`,
};

const versions = (side: Side, volume: string) => `/run/${side}/${volume}/versions`;

const Btrfs: FileSystem = {
  storage: (side) => ({ name: "tank", type: "Btrfs", path: `/run/${side}` }),
  make: (side, file) => `mkfs.btrfs -q ${file}; mount -m -o loop,noatime,nodiscard ${file} /run/${side}`,
  settle: `for side in /run/source /run/target; do
    btrfs filesystem sync $side
    while [ -n "$(btrfs subvolume list -d $side)" ]; do sleep 0.02; btrfs filesystem sync $side; done
  done`,
  pipe: (volume, n, via) => {
    const [from, to] = [versions("source", volume), versions("target", volume)];
    const tidy = (folder: string) => (n === 0 ? "true" : `btrfs subvolume delete ${folder}/${n - 1}`);
    return `${n === 0 ? `mkdir -p ${from} ${to}` : ""}
      btrfs subvolume snapshot -r /run/source/${volume}/live ${from}/${n}
      btrfs send ${n === 0 ? "" : `-p ${from}/${n - 1}`} ${from}/${n} |
        ${via} 'btrfs receive ${to} && btrfs filesystem sync ${to} && ${tidy(to)}'
      ${tidy(from)}`;
  },
  tool: {
    name: "btrbk",
    copy: (volume) => `mkdir -p ${versions("source", volume)} ${versions("target", volume)}
      echo 'timestamp_format long-iso
        snapshot_preserve_min latest
        target_preserve_min latest
        snapshot_dir ${versions("source", volume)}
        target ssh://127.0.0.1${versions("target", volume)}
        subvolume /run/source/${volume}/live' >/run/btrbk.conf
      btrbk -q -c /run/btrbk.conf run; btrfs filesystem sync /run/target`,
  },
  forget: (volume) => `btrfs subvolume delete ${versions("source", volume)}/* ${versions("target", volume)}/*`,
  compare: (volume, disk) => `cmp ${disk} "$(echo ${versions("target", volume)}/*)/disk.raw"`,
};

export const FILE_SYSTEMS = { Btrfs, ZFS };
