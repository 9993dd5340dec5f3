/** Selects the volumes for `move-disk`, and computes the spec patch that moves them. Pure. */
import {
  type Cluster,
  type Guest,
  placedVolumes,
  type ReplicationJob,
  volumeMoves,
  volumesOf,
  whyNotMovable,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/** Selects one `volume`, or all volumes on the storage `from`, to move to the storage `to`. */
export interface MoveRequest {
  readonly volume?: string | undefined;
  readonly from?: string | undefined;
  readonly to: string;
}

export interface MoveDiskContext {
  readonly cluster: Cluster;
  readonly jobs: readonly ReplicationJob[];
  /** The names of the guests that are mirrored to a peer. */
  readonly mirrored: ReadonlySet<string>;
}

export interface MovePlan {
  /** The merge patch of the Guest's spec that assigns the volumes to the target storage. */
  readonly patch: object;
  /**
   * The volumes that must still move to the target storage, including any UEFI and TPM state volumes that move along.
   */
  readonly moving: readonly string[];
  /** The volumes that were about to leave the requested storage, and stay there because the patch cancels that move. */
  readonly cancelled: readonly string[];
}

/** Throws StorageNotFound unless the Cluster has a storage of this name. */
export function requireStorage({ spec: { storages = [] } }: Cluster, name: string): void {
  if (storages.some((storage) => storage.name === name)) return;
  const known = storages.map((storage) => storage.name).join(", ") || "none";
  throw refusal("StorageNotFound", `the Cluster has no storage "${name}"; it has: ${known}`);
}

/** The names of the volumes to move: `volume`, or all on the storage `from`, including any already moving to `to`. */
export function chosenVolumes(guest: Guest, { volume, from, to }: MoveRequest): string[] {
  const placed = placedVolumes(guest);
  return (guest.spec.volumes ?? [])
    .filter(({ name, storageName }, index) =>
      from === undefined
        ? name === volume
        : storageName === from || (storageName === to && placed[index]?.storageName === from),
    )
    .map(({ name }) => name);
}

/** Computes the spec patch that moves a guest's volumes. @throws QuorateError if one of them cannot be moved */
export function planMove(guest: Guest, request: MoveRequest, { cluster, jobs, mirrored }: MoveDiskContext): MovePlan {
  const [{ name }, { to }, chosen] = [guest.metadata, request, chosenVolumes(guest, request)];
  if (request.volume !== undefined && chosen.length === 0) throw noSuchVolume(guest, request.volume);
  const isChanged = (volume: { name: string; storageName?: string }) =>
    chosen.includes(volume.name) && (volume.storageName ?? to) !== to;
  const unused = guest.spec.volumes?.find(
    (volume) => isChanged(volume) && !guest.status?.volumes?.some((had) => had.name === volume.name && had.storageName),
  );
  if (unused !== undefined)
    throw refusal(
      "NotSupported",
      `${name}: volume "${unused.name}" cannot move before the guest has run with it; start it`,
    );
  const retarget = <V extends { name: string; storageName?: string }>(volumes: readonly V[]) =>
    volumes.map((volume) => (isChanged(volume) ? { ...volume, storageName: to } : volume));
  const volumes = retarget(guest.spec.volumes ?? []);
  const moves = volumeMoves({ ...guest, spec: { ...guest.spec, volumes } }).filter(
    (move) =>
      move.targetStorageName === to && (chosen.includes(move.name) || !volumes.some((v) => v.name === move.name)),
  );
  const own = { cluster, jobs: jobs.filter(({ spec }) => spec.guestName === name), isMirrored: mirrored.has(name) };
  const [why] = moves.flatMap((move) => whyNotMovable(guest, move, own) ?? []);
  if (why !== undefined) throw refusal(why.reason, `${name}: ${why.message}`);
  // Change the storage in `spec.template.overrides` too, or reapplying the GuestTemplate would revert the change.
  const overrides = guest.spec.template?.overrides?.volumes ?? [];
  const template = overrides.some(isChanged) && { template: { overrides: { volumes: retarget(overrides) } } };
  // The unfinished storage moves. One that was just cancelled is gone from the spec, but is still in the status.
  const begun = [...volumeMoves(guest), ...(guest.status?.volumeMoves ?? [])];
  const moving = moves.map((move) => move.name);
  const cancelled = chosen.filter(
    (volume) => !moving.includes(volume) && begun.some((move) => move.name === volume && move.sourceStorageName === to),
  );
  return { patch: { volumes, ...template }, moving, cancelled };
}

function noSuchVolume(guest: Guest, volume: string): QuorateError {
  const names = guest.spec.volumes?.map(({ name }) => name).join(", ") || "none";
  const why = volumesOf(guest).some(({ name }) => name === volume)
    ? `volume "${volume}" follows when all other volumes leave its storage; move those`
    : `there is no volume "${volume}"; the guest has`;
  return refusal("VolumeNotFound", `${guest.metadata.name}: ${why}: ${names}`);
}

function refusal(reason: string, message: string): QuorateError {
  return new QuorateError({ class: "user", reason }, message);
}
