/** The marks on the HAResources and ReplicationJobs that policies generate. Pure. */

import { parseFields } from "../../lib/json.ts";
import { POLICY_LABEL, POLICY_SETTINGS_ANNOTATION, REMOVAL_DELAY_ANNOTATION, UNSELECTED_ANNOTATION } from "../names.ts";
import type { KubeObject } from "../resource.ts";
import type { HAResource } from "../types.ts";

/** The spec fields that a policy sets on its generated objects. */
export type PolicySettings = Readonly<Record<string, unknown>>;

type Marked = Pick<KubeObject, "metadata">;

/** Whether a policy generated the object. Policies change no other objects. */
export function isGenerated({ metadata }: Marked): boolean {
  return metadata.labels?.[POLICY_LABEL] !== undefined;
}

/** Whether a policy generated the HAResource, and HA knows of no process of its guest. */
export function isIdleAndGenerated(resource: HAResource): boolean {
  return isGenerated(resource) && [undefined, "Queued", "Stopped"].includes(resource.status?.state);
}

/** The settings that a policy last wrote to the object. */
export function writtenSettings({ metadata }: Marked): PolicySettings {
  return parseFields(metadata.annotations?.[POLICY_SETTINGS_ANNOTATION]);
}

/** From when an object that its policy no longer asks for may be deleted, in Unix ms. NaN if it is not marked. */
export function removalMsOf({ metadata: { annotations = {} } }: Marked): number {
  const sinceMs = Date.parse(annotations[UNSELECTED_ANNOTATION] ?? "");
  return sinceMs + Number.parseInt(annotations[REMOVAL_DELAY_ANNOTATION] ?? "", 10) * 1000;
}
