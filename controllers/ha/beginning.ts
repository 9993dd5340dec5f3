/** Rebuilds the CRM's in-memory state from the API objects, for a new leader or after a failed write. Pure. */

import { type HAResource, resourcesOf } from "../../crds/index.ts";
import { isEarlierVersion, type KubeObject } from "../../lib/kube/index.ts";
import { disarmOf } from "./cluster-status.ts";
import type { ClusterObjects } from "./objects.ts";
import { guestRecordOf, nodeStateOf } from "./records.ts";
import { type CrmState, initialCrmState, type Milliseconds } from "./step/index.ts";
import { storeWentBackOf } from "./store-went-back.ts";

/** The part of the CRM's state that no API object stores. It is carried over when the rest is reloaded. */
export type VolatileState = Pick<CrmState, "left" | "settledReturns" | "settledAt">;

/** Rebuilds the CRM's state. `objects` must come directly from the API server, not from a cache. */
export function stateOnRecord(objects: ClusterObjects, remembered: VolatileState, now: Milliseconds): CrmState {
  const guests = new Map(objects.guests.map((guest) => [guest.metadata.name, guest]));
  const records = Object.fromEntries(
    resourcesOf(objects).flatMap((resource) => {
      const record = guestRecordOf(resource, guests.get(resource.metadata.name), now);
      return record === undefined ? [] : [[resource.metadata.name, record] as const];
    }),
  );
  const nodes = Object.fromEntries(
    objects.nodes.flatMap((node) => {
      const state = nodeStateOf(node);
      return state === undefined ? [] : [[node.metadata.name, state] as const];
    }),
  );
  const storeWentBack = storeWentBackOf(objects.cluster, now);
  return {
    ...initialCrmState(records, nodes, now, disarmOf(objects.cluster)),
    ...remembered,
    ...(storeWentBack === undefined ? {} : { storeWentBack }),
  };
}

/** HAResource name -> its command UID and resourceVersion when the CRM last loaded its state from the API server. */
export type InitialCommands = ReadonlyMap<
  string,
  { readonly command: string | undefined; readonly version: string | undefined }
>;

export function initialCommands(resources: readonly HAResource[]): InitialCommands {
  return new Map(
    resources.map(({ metadata, status }) => [
      metadata.name,
      { command: status?.command?.uid, version: metadata.resourceVersion },
    ]),
  );
}

/**
 * Detects a previous leader's delayed write that arrived after this leader read the objects. The agent would then
 * execute a command that this leader does not know.
 * @param own the prefix of this leader's command UIDs
 */
export function isOverwritten(begun: InitialCommands, resources: readonly HAResource[], own: string): boolean {
  return resources.some(({ metadata, status }) => {
    const before = begun.get(metadata.name);
    const uid = status?.command?.uid;
    if (before === undefined || uid === undefined || uid === before.command || uid.startsWith(`${own}.`)) return false;
    return isEarlierVersion(before.version, metadata.resourceVersion);
  });
}

type Cached = Pick<ClusterObjects, "cluster" | "guests" | "resources">;

/**
 * Whether a cached object has gone back to an earlier version, which only an etcd restore causes. A leader that has
 * outlived it would otherwise write its own state over some of the restored objects, and leave them inconsistent.
 */
export function hasGoneBack(before: Cached, after: Cached): boolean {
  const isEarlier = (old: readonly KubeObject[], current: readonly KubeObject[]) => {
    if (old === current) return false;
    const versions = new Map(old.map(({ metadata }) => [metadata.name, metadata.resourceVersion]));
    return current.some(
      ({ metadata }, i) =>
        current[i] !== old[i] && isEarlierVersion(metadata.resourceVersion, versions.get(metadata.name)),
    );
  };
  return (
    isEarlier([before.cluster], [after.cluster]) ||
    isEarlier(before.guests, after.guests) ||
    isEarlier(before.resources, after.resources)
  );
}
