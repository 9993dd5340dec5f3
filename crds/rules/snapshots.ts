/** What agents, controllers and the plugin share about snapshots, clones and FailoverTests. Pure. */

import type { GuestHardware, GuestMachine, GuestSnapshot, GuestSource, GuestSpec } from "../types.ts";
import { cloneOfContainer } from "./containers.ts";
import { withoutSources } from "./guest-disks.ts";

/**
 * When an agent finds a snapshot on disk that has no GuestSnapshot, it creates one with this annotation, set to the
 * snapshot's name on disk. No new snapshot is taken for such a GuestSnapshot.
 */
export const FOUND_ANNOTATION = "quorate.dev/found";

/**
 * The condition that lets agents destroy the data of a GuestSnapshot that is being deleted. It is not set, and the data
 * stay, if the namespace, Cluster or Guest was deleted too.
 */
export const DATA_UNWANTED = "DataUnwanted";
/** Condition of a deleted GuestSnapshot: whether the agent has destroyed its data. */
export const DATA_REMOVED = "DataRemoved";

/** Label of a FailoverTest's temporary Guest: the test's name. Deleting such a Guest destroys its disks. */
export const DRILL_LABEL = "quorate.dev/failover-test";
/** Annotation of a FailoverTest's temporary Guest: the text for which the agent watches the serial console. */
export const CONSOLE_TEXT_ANNOTATION = "quorate.dev/console-text";
/** Condition of a FailoverTest's temporary Guest: the expected text has appeared on the serial console. */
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
 * Removes a machine's image and its cloud-init Secret and ConfigMap references, for a Guest created from existing
 * disks. The disks already have that content, and the controllers lack permission to set such references.
 */
export function withoutReferences({ image: _image, cloudInit, ...machine }: GuestMachine): GuestMachine {
  if (cloudInit === undefined) return machine;
  const { password: _password, userData: _userData, networkData: _networkData, ...plain } = cloudInit;
  return { ...machine, cloudInit: plain };
}

/** `status.hardware` for a VM's clone: the same device layout, which Windows and UEFI need, but no VM generation ID. */
export function hardwareOfCopy(
  { generationId: _, ...hardware }: GuestHardware,
  uuid: string | undefined,
): GuestHardware {
  return { ...hardware, ...(uuid !== undefined && { uuid }) };
}
