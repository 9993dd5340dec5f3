import {
  GUESTS,
  type Guest,
  HA_RESOURCES,
  type HAResource,
  implicitResource,
  nodeOfDisk,
} from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import type { Storages } from "../../storage/drivers/index.ts";
import type { StoppedGuests } from "../owner/index.ts";
import { type Point, storageOfVolume } from "./point.ts";

export interface PromoteParts extends Pick<NodeContext, "node" | "namespace" | "client" | "clock"> {
  readonly storages: Pick<Storages, "of">;
  readonly stopped: Pick<StoppedGuests, "whileStopped">;
  /** See `NodeReplication.finalSync`. */
  readonly finalSync: (guest: Guest, signal: AbortSignal) => Promise<string | undefined>;
}

/**
 * Replaces the content of the guest's disk with that of the recovery point. The current content first becomes a new
 * recovery point. Replication sees an ordinary write, so no copy diverges.
 * @param confirm throws if the request was withdrawn
 * @throws QuorateError NotPromoted, with the remedy
 * @returns a warning if no copy has received the new content
 */
export async function promote(
  { storage: keeper, stored, object, guest: known }: Point,
  parts: PromoteParts,
  confirm: () => Promise<void>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { node, namespace, client, clock, stopped, storages } = parts;
  if (known === undefined) throw refused("its Guest is gone; inspect it, and copy what you need");
  const { name, uid } = known.metadata;
  const { volume } = stored.volume;
  const elsewhere = () =>
    refused(
      `${name} must have run on ${node} last; move it there while it runs (kubectl quorate migrate ${name} ${node} -n ${namespace}), and stop it`,
    );
  const unfit = (storage: string, why: string) =>
    refused(
      `volume "${volume}" is on storage "${storage}", which ${why}; attach the point instead: kubectl quorate recovery-points restore ${object.metadata.name} --attach-to ${name} -n ${namespace}`,
    );
  // The lock of a guest that has left would be reported as a migration.
  if (known.status?.nodeName !== node) throw elsewhere();
  const check = async () => {
    const key = { namespace, name };
    const [guest, resource] = await Promise.all([client.get(GUESTS, key), client.get(HA_RESOURCES, key)]);
    const placed = storageOfVolume({ stored, guest });
    if (guest === undefined || guest.metadata.uid !== uid || placed === undefined)
      throw refused(`Guest "${name}" has no volume "${volume}" any more`);
    const storage = storages.of(placed);
    if (storage?.replication === undefined || storage.recoveryPoints === undefined)
      throw unfit(placed, storage ? "cannot keep its present content" : `is not on ${node}`);
    await storage.replication.finishRecoveryPoint(stored.volume);
    const [state] = await storage.inspect([stored.volume]);
    if (guest.status?.nodeName !== node || nodeOfDisk(guest, volume) !== node || state?.replicaOf !== undefined)
      throw elsewhere();
    requireStopRequested(guest, resource);
    return { storage, points: storage.recoveryPoints, source: await keeper.recoveryPoints.open(stored.name) };
  };
  const replace = async () => {
    const { storage, points, source } = await check();
    await storage.activate(stored.volume, uid);
    await points.replace(stored.volume, source.path, clock.wallMs());
  };
  // A refusal must come before `whileStopped` marks the guest's copies as outdated.
  const admit = async () => {
    await confirm();
    await check();
  };
  await stopped.whileStopped(name, { name: `of recovery point ${stored.name}`, confirm: admit }, replace, signal);
  return parts.finalSync(known, signal);
}

function refused(why: string): QuorateError {
  return new QuorateError("NotPromoted", why);
}

function requireStopRequested(guest: Guest, resource: HAResource | undefined): void {
  if ((resource ?? implicitResource(guest)).spec.state !== "Started") return;
  const { name, namespace } = guest.metadata;
  throw refused(
    `${resource ? "HA" : "Quorate"} is to keep ${name} running; first: kubectl quorate stop ${name} -n ${namespace}`,
  );
}
