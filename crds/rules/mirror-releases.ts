/** "Releases" are annotations that let a formerly mirrored Guest start. A new mirror invalidates ("spends") them. */

import { parseJson } from "../../lib/json.ts";
import type { Guest } from "../types.ts";
import { MIRROR_ENDED_ANNOTATION, WITHOUT_PEER_ANNOTATION } from "./mirrors.ts";

/**
 * The annotations (`key`) that permit a formerly mirrored Guest to start. Mirroring it again revokes the permission, by
 * moving the value to the annotation `spentKey`. Hosts that were off at the time learn of the revocation from there.
 */
export const RELEASE_ANNOTATIONS = [
  { key: MIRROR_ENDED_ANNOTATION, spentKey: "quorate.dev/spent-mirror-ended" },
  { key: WITHOUT_PEER_ANNOTATION, spentKey: "quorate.dev/spent-without-peer" },
] as const;

const MOST_SPENT_VALUES = 16;

export function spentValues({ metadata }: Guest, spentKey: string): string[] {
  const values = parseJson(metadata.annotations?.[spentKey] ?? "[]");
  return Array.isArray(values) ? values.filter((value) => typeof value === "string") : [];
}

/** The annotation patch that invalidates a Guest's `RELEASE_ANNOTATIONS`, for when the guest is mirrored again. */
export function spendReleases(guest: Guest): Record<string, string | null> | undefined {
  const changes: Record<string, string | null> = {};
  for (const { key, spentKey } of RELEASE_ANNOTATIONS) {
    const value = guest.metadata.annotations?.[key];
    if (value === undefined) continue;
    changes[key] = null;
    changes[spentKey] = JSON.stringify(
      [...new Set([...spentValues(guest, spentKey), value])].slice(-MOST_SPENT_VALUES),
    );
  }
  return Object.keys(changes).length === 0 ? undefined : changes;
}
