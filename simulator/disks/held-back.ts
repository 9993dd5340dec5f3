/** Checks that the first transfer of a newly added volume does not delay replication of the guest's other volumes. */
import { GUESTS, HA_RESOURCES, isActiveJob, REPLICATION_JOBS } from "../../crds/index.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import type { Stage } from "../stage.ts";
import type { Writer } from "./disks.ts";
import type { Health } from "./health.ts";
import { missingSpan } from "./records.ts";

/** How far a copy may lag beyond its ReplicationJob's interval before that is a violation. */
const LATE_MS = 25_000;

/** For each such transfer: the details of the delay, or false if the copy is on time. */
export function* heldBack(guest: Writer, { api, disks, guests, time }: Stage, health: Health) {
  const key = { namespace: NAMESPACE, name: guest.name };
  for (const { vmid, volume, from, to, since } of disks.transfers.streams) {
    const isAwaited = !guest.removed.has(volume) && !guest.volumes.some((id) => id.volume === volume);
    if (!isAwaited || disks.writerOf(vmid, from) !== guest || !guests.runsOn(guest.name, from)) continue;
    // Regular replication to a node pauses while the guest migrates there.
    const isMoving = api.peek(HA_RESOURCES, key)?.status?.targetNodeName === to;
    if (isMoving || api.peek(GUESTS, key)?.spec.machine?.hotPlug !== "Enabled") continue;
    const job = api
      .all(REPLICATION_JOBS)
      .find((each) => each.spec.guestName === guest.name && each.status?.targetNodeName === to && isActiveJob(each));
    const ms = (job?.spec.intervalSeconds ?? Infinity) * 1000 + LATE_MS;
    const copy = disks.at(to).startable(guest.volumes);
    if (copy === undefined || time.now - since <= ms) continue;
    const lostMs = missingSpan(copy.content, guest.newest);
    const hadFault = !health.getsDifferences(to, ms) || !health.serves(from, ms) || !health.serves(to, ms);
    yield lostMs > ms && { node: to, volume, lostMs, hadFault };
  }
}
