/**
 * Orders the guests of a planned Promotion: all send their latest changes while they still run, then stop at the peer
 * in reverse `startOrder`, and start here in `startOrder`. Pure.
 */
import type { GuestMirror, PromotedGuest, Promotion } from "../../crds/index.ts";
import { PATIENCE_MS, type Turn } from "./progress.ts";
import { definitionOrWhy } from "./promoted-definition.ts";
import type { Site } from "./site.ts";

export function inStartOrder<T extends { readonly name: string }>(site: Site, guests: readonly T[]): T[] {
  const orderOf = startOrders(site, guests);
  return guests.toSorted((a, b) => orderOf(a.name) - orderOf(b.name) || a.name.localeCompare(b.name));
}

export function turnsOf(site: Site, { metadata, spec, status = {} }: Promotion): (guest: string) => Turn {
  const { guests: entries = [], startTime, handoverTime } = status;
  const orderOf = startOrders(site, entries);
  const records = recordsOf(site);
  const since = spec.type === "Planned" ? handoverTime : startTime;
  const isPatient = since === undefined || site.wallMs - Date.parse(since) < PATIENCE_MS;
  const awaited = Math.min(
    ...entries.filter((each) => holdsUp(site, each, isPatient)).map(({ name }) => orderOf(name)),
  );
  const running = entries.flatMap(({ name, phase }) => {
    const { phase: atPeer, caughtUp } = records.get(name)?.status?.peer ?? {};
    const runs = isPatient && phase === "Waiting" && (atPeer === "Active" || atPeer === "Stopping");
    return runs ? { name, isBehind: atPeer === "Active" && caughtUp !== metadata.uid } : [];
  });
  return (guest) => {
    // To shorten a planned Promotion's downtime, keep this guest running at the old primary until the standby copies of
    // the Promotion's other guests have caught up.
    const behind = running.find(({ name, isBehind }) => isBehind && name !== guest);
    const later = running.findLast(({ name }) => orderOf(name) > orderOf(guest));
    return {
      stopsAfter: behind ? `"${behind.name}" to catch up` : later && `"${later.name}" to stop`,
      mayStart: orderOf(guest) <= awaited,
    };
  };
}

/** Whether the peer has begun to stop a planned Promotion's guests, so that their downtime has started. */
export function isHandingOver(site: Site, entries: readonly PromotedGuest[]): boolean {
  const records = recordsOf(site);
  return entries.some(({ name, phase }) =>
    phase === "Waiting"
      ? records.get(name)?.status?.peer?.phase !== "Active"
      : ["Preparing", "Starting"].includes(phase),
  );
}

function holdsUp({ guests, wallMs }: Site, { name, phase, startTime }: PromotedGuest, isPatient: boolean): boolean {
  if (phase !== "Completed") return phase === "Starting" || (phase !== "Failed" && isPatient);
  return wallMs < Date.parse(startTime ?? "") + (guests.get(name)?.spec.startDelaySeconds ?? 0) * 1000;
}

/** Returns a lookup of each guest's `startOrder`. Guests without one sort last. */
function startOrders(site: Site, guests: readonly { readonly name: string }[]): (guest: string) => number {
  const records = recordsOf(site);
  const orders = new Map(
    guests.map(({ name }) => {
      const record = records.get(name);
      const found = record && definitionOrWhy(site, record, true);
      return [name, found !== undefined && "spec" in found ? found.spec.startOrder : undefined];
    }),
  );
  return (guest) => [orders.get(guest)].find((order) => typeof order === "number") ?? Number.MAX_SAFE_INTEGER;
}

function recordsOf({ guestMirrors }: Site): ReadonlyMap<string, GuestMirror> {
  return new Map(guestMirrors.map((record) => [record.metadata.name, record]));
}
