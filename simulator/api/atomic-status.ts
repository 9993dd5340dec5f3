import type { ResourceType } from "../../lib/kube/index.ts";
import type { Fields } from "./owned-fields.ts";

/** By kind: the status fields with `x-kubernetes-map-type: atomic`. The bundle lacks the CRDs' YAML files. */
export const ATOMIC_STATUS: Readonly<Record<string, readonly string[]>> = {
  ClusterNode: ["machines", "containers", "usage"],
  FailoverTest: ["current", "lastRun"],
  Guest: ["lifecycle", "commandResult", "run", "source", "hardware"],
  GuestMirror: ["clearance", "settings", "peer", "sent", "transfer"],
  GuestSnapshot: ["definition", "restore"],
  HAResource: ["result"],
  ReplicationJob: ["lastRun", "snapshot"],
};

/** Makes an apply own, and so replace, each atomic status field as a whole. */
export function withAtomicStatus({ kind }: ResourceType, fields: Fields): Fields {
  if (fields === true || typeof fields.status !== "object") return fields;
  const status = { ...fields.status };
  for (const name of ATOMIC_STATUS[kind] ?? []) if (name in status) status[name] = true;
  return { ...fields, status };
}
