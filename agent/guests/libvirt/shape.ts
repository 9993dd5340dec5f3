import type { Guest } from "../../../crds/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape } from "../driver.ts";
import type { MachineSpec } from "../machine/index.ts";
import { guestId } from "../names.ts";

export interface DomainSpec extends MachineSpec {
  /** It shares its XML with the guest that it was copied from, but must not share its UUID and its MAC addresses. */
  readonly isClone?: true;
  /** `machine.nodeNames` has the node that it is bound to. */
  readonly mayUseHost?: true;
  /** Of a running domain. The target of its migration must have the same. */
  readonly started?: { readonly xmlDigest: string; readonly machineType?: string };
}

export type DomainGuest = GuestDefinition<DomainSpec>;

export function domainName(key: GuestKey): string {
  return `quorate-${guestId(key)}`;
}

/**
 * libvirt names a domain's unit only when it starts. So `unit` is a name that none has; `running` tells the real one.
 */
export function domainProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "Libvirt", unit: `${domainName({ namespace, name })}.scope` };
}

/** Virtual machines that libvirt runs. */
export const DOMAIN: GuestShape<DomainSpec> = {
  process: ({ metadata: { name }, spec: { machine } }, namespace) =>
    machine?.driver === "Libvirt" ? domainProcess({ namespace, name }) : undefined,
  spec: (guest) => ({
    ...guest.spec.machine,
    ...(isClone(guest) && { isClone: true }),
    ...(guest.spec.machine?.nodeNames?.includes(guest.status?.nodeName ?? "") && { mayUseHost: true }),
  }),
};

function isClone({ metadata: { name }, spec: { source = {} } }: Guest): boolean {
  return (source.snapshotName ?? source.copyOf) !== undefined || (source.backup?.guestName ?? name) !== name;
}

/** Without what the driver has added, and what needs no restart. */
export function ofSpec(guest: DomainGuest): DomainGuest {
  const {
    isClone: _clone,
    mayUseHost: _host,
    started: _started,
    hardware: _hardware,
    nodeNames: _nodes,
    ...spec
  } = guest.spec;
  return { ...guest, spec };
}
