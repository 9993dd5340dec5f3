/** Derives a step's effects from its draft, in the order in which they must be applied. */
import { named } from "../../../lib/named.ts";
import type { Draft } from "./draft.ts";
import { byPriority } from "./priority.ts";
import type { CrmEffect, CrmState, GuestRecord } from "./types.ts";

/** @param before the state that the step was given. Records that differ from it are written. */
export function effectsOf(before: CrmState, draft: Draft): readonly CrmEffect[] {
  const { disarm, storeWentBack } = draft.cluster;
  return [
    ...changedNodes(before, draft),
    // The binding is written first, then the status on which the target's agent acts. If the CRM dies in between, the
    // next leader decides again.
    ...bindings(draft),
    ...draft.effects.filter(({ type }) => type === "removeLock"),
    ...records(before, draft),
    // Agents close their watchdogs in response to this write, so their guests must be recorded as unguarded first.
    ...(disarm === before.disarm ? [] : [{ type: "setDisarm", disarm } as const]),
    // Agents resume when an etcd restore is marked as settled, so all corrected records must be written first.
    ...(storeWentBack === before.storeWentBack ? [] : [{ type: "setStoreWentBack", record: storeWentBack } as const]),
    ...draft.effects.filter(({ type }) => type !== "removeLock"),
  ];
}

/** The writes of changed guest records, highest priority first, because each write issues a command. */
function records(before: CrmState, { guests, view }: Draft): CrmEffect[] {
  // A stopped guest without HA that never had a request needs no stored record. It often gets an HAResource soon.
  const isImplied = (id: string, { withoutHa, state, requestId }: GuestRecord): boolean =>
    withoutHa === true &&
    state === "Stopped" &&
    requestId === undefined &&
    named(before.guests, id)?.withoutHa === undefined &&
    named(view.guests, id)?.lastNode === undefined;
  const changed = new Map(guests.changed().filter(([id, record]) => !isImplied(id, record)));
  return byPriority([...changed.keys()], view).flatMap((guest) => {
    const record = changed.get(guest);
    return record === undefined ? [] : [{ type: "setResource", guest, record }];
  });
}

function changedNodes(before: CrmState, { nodes }: Draft): CrmEffect[] {
  return [...nodes].flatMap(([node, record]) => {
    const old = named(before.nodes, node);
    const isSame = record.state === old?.state && record.fencedAt === old.fencedAt;
    return isSame ? [] : [{ type: "setNode", node, record }];
  });
}

/** One write for each guest that gets another node than the one in the view. */
function bindings({ bound, view, policy, guests }: Draft): CrmEffect[] {
  return [...bound].flatMap(([guest, node]) => {
    const { owner: from, withoutHa, forcedTo } = named(view.guests, guest) ?? {};
    if (from === undefined || (node === from && policy.heedsBindings)) return [];
    const starts = withoutHa && guests.get(guest)?.state === "Started" && ({ starts: true } as const);
    const forced = withoutHa && forcedTo !== undefined && ({ forced: true } as const);
    return [{ type: "setNodeOwner", guest, node, from, ...starts, ...forced }];
  });
}
