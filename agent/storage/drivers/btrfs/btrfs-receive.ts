import { QuorateError } from "../../../../lib/errors.ts";
import { MOUNTS } from "../file-system.ts";
import { checkedJob, checkedJobOfSnapshot, checkedUid, type VolumeId } from "../names.ts";
import type { Command, ExpectedStream, ReceiveMetadata, Receiving } from "../replication-storage.ts";
import type { BtrfsCli } from "./btrfs-cli.ts";
import { StreamCheck } from "./btrfs-stream.ts";
import { BtrfsVolume, requireKind, type VolumeRecord, volumesIn, withMarks, withSnapshot } from "./btrfs-volume.ts";

/**
 * Prepares a `btrfs receive` into a staging folder. The snapshot is added to its volume only once verified, because an
 * interrupted receive leaves a partial, writable subvolume under the snapshot's name.
 */
export async function receive(
  btrfs: BtrfsCli,
  storage: string,
  id: VolumeId,
  stream: ExpectedStream,
): Promise<Receiving> {
  const { folders } = btrfs.host;
  const volume = new BtrfsVolume(btrfs, storage, id);
  const { from, to } = stream;
  if (from !== undefined) await requireEndsWith(btrfs, volume, await volume.require(), from);
  else if ((await volume.read()) !== undefined)
    throw new QuorateError("NameTaken", `${volume.path} exists already; nothing is received over it`);
  await requireUnknown(btrfs, storage, to);
  const staging = volume.staging("receive");
  const inbox = `${staging}/stream`;
  await btrfs.destroy(staging);
  await folders.make(inbox, 0o700);
  const present = await volume.read();
  if (present !== undefined) requireKind(volume, present, stream.isFileSystem);
  const base = present?.versions.at(-1);
  // Remove the base snapshot's quota: the received snapshot would inherit it, and the volume may have outgrown it.
  if (base !== undefined && stream.isFileSystem) await btrfs.liftQuota(volume.version(base.name));
  if (base !== undefined) await btrfs.makeCloneable(volume.version(base.name), staging);
  const checked = new StreamCheck(id, stream);

  const commit = async ({ job, guest, marks = [], stamp }: ReceiveMetadata) => {
    const ownership = {
      replicaOf: checkedJob(job, id.vmid),
      ...(guest === undefined ? {} : { guest: checkedUid(guest) }),
    };
    const { name = checked.name } = stream;
    await requireWhole(btrfs, inbox, checked.name, stream);
    const into = from === undefined ? new BtrfsVolume(btrfs, storage, id, `${staging}/volume`) : volume;
    if (into !== volume) await into.make(undefined, stream.isFileSystem);
    await into.change(async (record) => {
      if (from !== undefined) await requireEndsWith(btrfs, volume, record, from);
      if (record.versions.some((snapshot) => snapshot.name === name))
        throw new QuorateError("NameTaken", `${volume.version(name)} exists already`);
      // Snapshot the received subvolume into its final folder, because a read-only subvolume cannot be moved there. The
      // snapshot keeps btrfs's `received_uuid`, and needs no sync.
      await btrfs.snapshot(`${inbox}/${checked.name}`, into.version(name));
      return withMarks(
        id,
        withSnapshot({ ...record, ...ownership }, { id: to, name, heldBy: [checkedJobOfSnapshot(id, name)], stamp }),
        marks,
      );
    });
    if (into !== volume) {
      await folders.rename(into.path, volume.path);
      await btrfs.sync(storage);
    }
    await btrfs.destroy(staging);
  };
  return {
    command: stream.isFileSystem
      ? await confinedReceive(btrfs, inbox)
      : { command: "btrfs", args: ["receive", "--chroot", "-e", inbox] },
    headBytes: 0,
    check: (head) => checked.take(head),
    checkMore: (piece) => checked.take(piece),
    commit,
    discard: () => btrfs.destroy(staging),
  };
}

const CONFINED = `mount --bind -o nodev,nosuid,nosymfollow -- "$1" "$2"
findmnt --options nosymfollow --mountpoint "$2" >/dev/null || { echo "mount lacks the option nosymfollow of Linux 5.10" >&2; exit 1; }
exec btrfs receive --chroot -e "$2/$3"`;

/**
 * Builds the receive command for a container's file system. Its stream may contain devices and symlinks, through which
 * it could write to a device or clone another guest's data. So it runs on a private nodev, nosymfollow mount.
 */
async function confinedReceive(btrfs: BtrfsCli, inbox: string): Promise<Command> {
  const { mountpoint, below } = await btrfs.mountOf(inbox);
  const place = `${MOUNTS}/.receive`;
  await btrfs.host.folders.make(place, 0o700);
  const script = ["sh", "-ec", CONFINED, "sh", mountpoint, place, below];
  return { command: "unshare", args: ["--mount", "--propagation", "slave", "--", ...script] };
}

/** Throws if the volume has data newer than the snapshot `base`. Receiving onto `base` would silently lose them. */
export async function requireEndsWith(
  btrfs: BtrfsCli,
  volume: BtrfsVolume,
  record: VolumeRecord,
  base: string,
): Promise<void> {
  const newest = record.versions.at(-1);
  if (newest?.id !== base)
    throw new QuorateError("Diverged", `the newest snapshot of ${volume.path} is not the base of this difference`);
  if ((await volume.checkedLiveUuid()) === undefined || record.replicaOf !== undefined) return;
  if ((await btrfs.writtenBytes(volume.live, volume.version(newest.name), volume.staging("compare"), record)) > 0)
    throw new QuorateError(
      "TargetModified",
      `${volume.live} was written to after ${newest.name}; nothing of it is overwritten`,
    );
}

/**
 * Rejects a snapshot UUID that already exists in the storage. Btrfs looks up bases by UUID across the file system, so a
 * forged UUID could replace another guest's base.
 */
async function requireUnknown(btrfs: BtrfsCli, storage: string, uuid: string): Promise<void> {
  const volumes = await volumesIn(btrfs, storage);
  const records = await Promise.all(volumes.map(({ recordFile }) => btrfs.host.readFile(recordFile)));
  const owner = volumes.find((_, index) => records[index]?.includes(`"${uuid}"`));
  if (owner !== undefined)
    throw new QuorateError("StreamRefused", `the source announced snapshot ${uuid}, which ${owner.path} has already`);
}

async function requireWhole(
  btrfs: BtrfsCli,
  inbox: string,
  name: string,
  { to: uuid, isFileSystem }: ExpectedStream,
): Promise<void> {
  const isAlone = (await btrfs.host.folders.list(inbox)).join("/") === name;
  if (!isAlone || !(isFileSystem || (await btrfs.holdsPlainDisk(`${inbox}/${name}`))))
    throw new QuorateError("StreamRefused", `the source sent more than ${name}, no disk, or links or devices with it`);
  const { receivedUuid, isReadOnly } = await btrfs.show(`${inbox}/${name}`);
  if (receivedUuid !== uuid || !isReadOnly)
    throw new QuorateError("StreamBroken", `${name} did not arrive whole; the next run sends again`);
}
