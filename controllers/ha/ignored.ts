import { HA_RESOURCES, type HAResource, type HAResourceStatus, MANAGERS } from "../../crds/index.ts";
import { applyStatus, identityOf, type Write } from "../../lib/kube/index.ts";
import { conditionsOf } from "../conditions.ts";
import type { ClusterObjects } from "./objects.ts";

/** Sets status.state of newly `Ignored` HAResources, so that agents stop enforcing the previous state. */
export function ignoredWrites(objects: ClusterObjects, wall: string): Write[] {
  return objects.resources
    .filter(({ spec, status }) => spec.state === "Ignored" && status?.state !== "Ignored")
    .map((resource) => ignoreWrite(resource, wall));
}

/** The status write that sets an HAResource to `Ignored`, so that the agent neither starts nor stops its guest. */
function ignoreWrite(resource: HAResource, wall: string): Write {
  const { nodeName, command, lastFailover } = resource.status ?? {};
  const status: HAResourceStatus = {
    observedGeneration: resource.metadata.generation ?? 0,
    state: "Ignored" as const,
    lastTransitionTime: wall,
    ...(nodeName === undefined ? {} : { nodeName }),
    ...(command === undefined ? {} : { command: { uid: command.uid, action: "None" as const } }),
    ...(lastFailover === undefined ? {} : { lastFailover }),
    conditions: conditionsOf(
      [
        { type: "Ready", status: "True", reason: "Ignored", message: "left alone, as if it were not under HA" },
        { type: "Error", status: "False", reason: "NoError", message: "no state is requested" },
      ],
      resource.status?.conditions,
      resource.metadata.generation,
      wall,
    ),
  };
  return applyStatus(HA_RESOURCES, { metadata: identityOf(resource), status }, MANAGERS.ha);
}
