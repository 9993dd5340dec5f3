import type { Guest } from "../../../../crds/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape } from "../driver.ts";
import type { MachineSpec } from "../machine/index.ts";
import { guestId } from "../names.ts";

export interface DomainSpec extends MachineSpec {
  /** Set for a clone, which uses its original's domain XML file but needs its own UUID and MAC addresses. */
  readonly isClone?: true;
  /** Set if the guest may use host devices, which requires that `machine.nodeNames` lists its node. */
  readonly mayUseHost?: true;
  /** What a running domain was started with. A migration's target must match it. */
  readonly started?: { readonly xmlDigest: string; readonly machineType?: string };
}

export type DomainGuest = GuestDefinition<DomainSpec>;

export function domainName(key: GuestKey): string {
  return `quorate-${guestId(key)}`;
}

/** Identifies a libvirt guest. `unit` is a placeholder, since libvirt names the systemd scope only at the start. */
export function domainProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "Libvirt", unit: `${domainName({ namespace, name })}.scope` };
}

/** Derives the libvirt driver's process identity and spec from a Guest with `machine.driver: Libvirt`. */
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

/** Strips the fields that can change without a restart from a libvirt guest's definition. */
export function withoutHotFields(guest: DomainGuest): DomainGuest {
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
