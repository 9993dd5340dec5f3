/** Edits the storage of volumes, and follows their moves. */
import {
  findCondition,
  GUEST_MIRRORS,
  GUESTS,
  type Guest,
  placedVolumes,
  REPLICATION_JOBS,
  VOLUMES_MOVED,
  volumeMoves,
  volumesOf,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { findCluster } from "../shared/cluster-view.ts";
import type { Connection } from "../shared/connection.ts";
import { editSpec } from "../shared/edit-spec.ts";
import { notFound } from "../shared/failures.ts";
import { forEachOf } from "../shared/selection.ts";
import { moveObstacle, moveTexts } from "../shared/volume-move-text.ts";
import { requireAgent, type Waiter, waitForObject } from "../shared/waiting.ts";
import { chosenVolumes, type MoveRequest, planMove, requireStorage, type Surroundings } from "./plan.ts";

export interface Order extends MoveRequest {
  /** Absent: all guests. */
  readonly guest?: string | undefined;
  readonly wait: boolean;
}

/** For so long after an edit, the agent may repeat the failure of the previous spec. */
const STALE_MS = 10_000;

/** With `wait`, one guest moves at a time, which spares the storages. Nothing is written if any move is refused. */
export async function moveDisks(at: Connection, order: Order, waiter: Waiter, tell: (problem: string) => void) {
  const { client, namespace } = at;
  const [cluster, guests, jobs, mirrors] = await Promise.all([
    findCluster(client, namespace),
    guestsOf(at, order),
    client.list(REPLICATION_JOBS, { namespace }),
    client.list(GUEST_MIRRORS, { namespace }),
  ]);
  requireStorage(cluster, order.to);
  if (order.from !== undefined && guests.length === 0) {
    requireStorage(cluster, order.from);
    return waiter.printer.line(`${order.guest ?? "the cluster"} has no volume to move from ${order.from}`);
  }
  const around = { cluster, jobs: jobs.items, mirrored: new Set(mirrors.items.map(({ metadata }) => metadata.name)) };
  checkAll(guests, order, around);
  const names = guests.map(({ metadata }) => metadata.name).sort();
  await forEachOf(names, (name) => moveGuest(at, name, order, around, waiter), tell);
}

async function guestsOf({ client, namespace }: Connection, order: Order): Promise<Guest[]> {
  const isMeant = (guest: Guest) => order.from === undefined || chosenVolumes(guest, order).length > 0;
  if (order.guest === undefined) return (await client.list(GUESTS, { namespace })).items.filter(isMeant);
  const guest = await client.get(GUESTS, { namespace, name: order.guest });
  if (guest === undefined) throw notFound("Guest", "guests", order.guest, namespace);
  return [guest].filter(isMeant);
}

function checkAll(guests: readonly Guest[], order: Order, around: Surroundings): void {
  const refusals = guests.flatMap((guest) => {
    try {
      planMove(guest, order, around);
      return [];
    } catch (error) {
      if (guests.length === 1 || !(error instanceof QuorateError)) throw error;
      return error.message;
    }
  });
  if (refusals.length === 0) return;
  const summary = `nothing was changed, because ${refusals.length} of ${guests.length} guests cannot move; correct that, or name each of the others:`;
  throw new QuorateError("NotAllDone", [summary, ...refusals].join("\n"));
}

async function moveGuest(at: Connection, name: string, order: Order, around: Surroundings, waiter: Waiter) {
  const [{ to }, { printer }] = [order, waiter];
  const [before, { moving, cancelled }] = await editSpec(at, name, (guest) => {
    const plan = planMove(guest, order, around);
    return [plan.patch, [guest, plan] as const];
  });
  const tell = (volumes: readonly string[], text: string) => {
    for (const volume of volumes) printer.line(`${name}: volume "${volume}" ${text}`);
  };
  tell(cancelled, `stays on ${to}; its move is cancelled`);
  if (moving.length + cancelled.length === 0) tell(chosenVolumes(before, order), `is on ${to} already`);
  if (moving.length === 0) return undefined;
  if (order.wait) await follow(at, before, moving, to, waiter);
  tell(moving, order.wait ? `is on ${to}` : `will move to ${to}; the condition ${VOLUMES_MOVED} has the result`);
  return undefined;
}

/** @throws QuorateError with the reason of the condition; Aborted when the spec names another storage */
function follow(at: Connection, before: Guest, volumes: readonly string[], to: string, waiter: Waiter): Promise<true> {
  const [{ name }, { clock }] = [before.metadata, waiter];
  const [stale, staleUntilMs] = [findCondition(before, VOLUMES_MOVED)?.message, clock.elapsedMs() + STALE_MS];
  const undo = placedVolumes(before).find((volume) => volumes.includes(volume.name));
  const cancel = undo && `kubectl quorate move-disk ${name} ${undo.name} --to ${undo.storageName} -n ${at.namespace}`;
  const advice = `The move stays requested${cancel === undefined ? "" : `; to cancel it: ${cancel}`}`;
  return waitForObject(at, { type: GUESTS, name, advice }, waiter, (guest, report) => {
    const left = volumes.filter((one) => !volumesOf(guest).some((v) => v.name === one && v.storageName === to));
    if (left.length === 0) return true;
    const lost = left.find((one) => !volumeMoves(guest).some((m) => m.name === one && m.targetStorageName === to));
    if (lost !== undefined)
      throw new QuorateError("Aborted", `${name}: the move of volume "${lost}" was cancelled by a change of the spec`);
    const [obstacle, texts] = [moveObstacle(guest), moveTexts(guest)];
    if (obstacle === undefined) for (const one of left) report(`${name}: volume "${one}" ${texts.get(one)}`, one);
    else if (obstacle.reason === "Waiting") report(`${name}: ${obstacle.message}`);
    else if (obstacle.message !== stale || clock.elapsedMs() >= staleUntilMs)
      throw new QuorateError({ class: "user", reason: obstacle.reason }, `${name}: ${obstacle.message}\n${advice}`);
    return requireAgent(at, guest.status?.nodeName);
  });
}
