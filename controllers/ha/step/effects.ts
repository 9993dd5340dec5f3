/** The effects of a step, from its draft, in the order that `CrmEffect` demands. */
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
    // Agents close their watchdogs when the CRM has agreed. Before that, it must be on record that their guests are
    // unguarded.
    ...(disarm === before.disarm ? [] : [{ type: "setDisarm", disarm } as const]),
    // Agents go on when this is settled. Before that, all corrections must be on record.
    ...(storeWentBack === before.storeWentBack ? [] : [{ type: "setStoreWentBack", record: storeWentBack } as const]),
    ...draft.effects.filter(({ type }) => type !== "removeLock"),
  ];
}

/** The write of a record is the order to its agent. So the guests that come first are written first. */
function records(before: CrmState, { guests, view }: Draft): CrmEffect[] {
  // A guest without HA that is stopped, and of which nothing was ever asked, needs no record. Many get an HAResource in
  // the next moment.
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
