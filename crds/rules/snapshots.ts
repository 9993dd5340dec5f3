/** What agents, controllers and the plugin share about snapshots, clones and drills. Pure. */

import type { GuestHardware, GuestMachine, GuestSnapshot, GuestSource, GuestSpec } from "../types.ts";
import { cloneOfContainer } from "./containers.ts";
import { withoutSources } from "./guest-disks.ts";

/**
 * Annotation of a GuestSnapshot that an agent recreated: the name of the snapshot on the storages. No new snapshot is
 * taken for such an object.
 */
export const FOUND_ANNOTATION = "quorate.dev/found";

/**
 * Condition of a deleted GuestSnapshot: it was deleted without its namespace, Cluster or Guest. Without it, no agent
 * destroys the snapshot.
 */
export const DATA_UNWANTED = "DataUnwanted";
/** Condition of a deleted GuestSnapshot: whether the agent has destroyed its data. */
export const DATA_REMOVED = "DataRemoved";

/** Label of the clone of a drill: the name of its FailoverTest. The clone's disks are destroyed with its object. */
export const DRILL_LABEL = "quorate.dev/failover-test";
/** Annotation of a drill's clone: the text for which the agent watches the serial console. */
export const CONSOLE_TEXT_ANNOTATION = "quorate.dev/console-text";
/** Condition of a drill's clone: the expected text has appeared on the serial console. */
export const CONSOLE_PRINTED = "ConsolePrinted";

/** The guest's spec when the snapshot was taken. */
export function definitionOf({ status }: Pick<GuestSnapshot, "status">): GuestSpec | undefined {
  return status?.definition as GuestSpec | undefined;
}

/** The spec for a clone of a machine or container, without unique fields such as addresses. Undefined for a service. */
export function cloneSpec(spec: GuestSpec, source: GuestSource): GuestSpec | undefined {
  const {
    vmid: _vmid,
    initialNodeName: _node,
    runStrategy: _runs,
    template: _template,
    readinessProbe,
    ...rest
  } = spec;
  const probe = readinessProbe !== undefined && readinessProbe.address === undefined && { readinessProbe };
  const volumes = rest.volumes && { volumes: withoutSources(rest.volumes) };
  const common = { ...rest, ...volumes, onBoot: false, source, ...probe };
  if (spec.container !== undefined) return { ...common, container: cloneOfContainer(spec.container) };
  if (spec.machine === undefined) return undefined;
  const { image: _image, uuid: _uuid, networks, cloudInit, ...machine } = spec.machine;
  const { networkData: _static, ...seed } = cloudInit ?? {};
  const cards = networks?.map(({ macAddress: _mac, address: _address, gateway: _gateway, ...card }) => card);
  return {
    ...common,
    machine: { ...machine, ...(cards && { networks: cards }), ...(cloudInit && { cloudInit: seed }) },
  };
}

/**
 * Removes the image and the Secret and ConfigMap references, for a guest created from existing disks. Controllers may
 * not set such references, and their content is already on the disks.
 */
export function withoutReferences({ image: _image, cloudInit, ...machine }: GuestMachine): GuestMachine {
  if (cloudInit === undefined) return machine;
  const { password: _password, userData: _userData, networkData: _networkData, ...plain } = cloudInit;
  return { ...machine, cloudInit: plain };
}

/** The hardware for a copy of a machine. Keeps the device layout for Windows and UEFI, but not the generation ID. */
export function hardwareOfCopy(
  { generationId: _, ...hardware }: GuestHardware,
  uuid: string | undefined,
): GuestHardware {
  return { ...hardware, ...(uuid !== undefined && { uuid }) };
}
