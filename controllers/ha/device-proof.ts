/** What fence devices prove about a host, and when they may be used. Pure. */
import {
  type ClusterNode,
  CRM_HOLDER,
  FENCE_ANNOTATION,
  type FenceRequest,
  type FencingMode,
  parseFenceRequest,
} from "../../crds/index.ts";
import { type Lease, leaseHolder, leaseTerm } from "../../lib/kube/index.ts";

/** Fence devices have said that a host has no power. */
export interface ConfirmedOff {
  /** Names of the devices. */
  readonly by: string;
  /** The node's Lease as it was before the devices were used. */
  readonly boot: string;
  readonly renewTime: string;
}

/**
 * Whether that still holds. A Lease that has changed since then was written after the host had been judged lost:
 * perhaps by its next boot.
 * @param isMember a fresh report has the node as a member. Then its host has power again.
 */
export function isStillOff({ boot, renewTime }: ConfirmedOff, lease: Lease | undefined, isMember: boolean): boolean {
  return !isMember && lease !== undefined && leaseTerm(lease) === boot && lease.spec?.renewTime === renewTime;
}

/**
 * By what the node can be proven off now. With `afterFailure: None`, only a device counts once all of them have failed.
 */
export function fencingInForce({ spec: { fencing }, status }: ClusterNode, lease: Lease | undefined): FencingMode {
  const order = status?.fence?.order;
  const haveFailed = lease !== undefined && order?.boot === leaseTerm(lease) && order.failures > 0;
  return fencing.mode === "Both" && fencing.afterFailure === "None" && haveFailed ? "Hardware" : fencing.mode;
}

export interface HostObservation {
  readonly isMember: boolean;
  /** The agent has not renewed the Lease for as long as a report counts as fresh. */
  readonly isSilent: boolean;
  readonly quorumOverride: boolean;
  /** A person asked for it. */
  readonly isRequested: boolean;
}

/** A person's wish to switch the host off, while it holds: for this boot, and not for long. */
export function fenceRequest(
  { metadata }: ClusterNode,
  lease: Lease | undefined,
  wallMs: number,
): FenceRequest | undefined {
  const request = parseFenceRequest(metadata.annotations?.[FENCE_ANNOTATION]);
  const isMeant = lease !== undefined && request?.boot === leaseTerm(lease) && Date.parse(request.until) > wallMs;
  return isMeant ? request : undefined;
}

/**
 * Whether HA may switch the host off. A host whose agent renews its Lease is alive, and the loss of one network is no
 * reason to end it. Under a quorum override, two parts of the cluster could switch each other off, so only a person may
 * decide that. An agent that has given its Lease back has ended its guests, and one whose Lease was taken cannot renew
 * it.
 */
export function maySwitchOff({ spec }: ClusterNode, lease: Lease | undefined, host: HostObservation): boolean {
  const { mode, devices = [] } = spec.fencing;
  const isHeld = lease !== undefined && !["", CRM_HOLDER].includes(leaseHolder(lease));
  const isLost = isHeld && host.isSilent && !host.isMember;
  return devices.length > 0 && isLost && (host.isRequested || (mode !== "Watchdog" && !host.quorumOverride));
}
