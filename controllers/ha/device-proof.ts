/** What fence devices prove about a host, and when they may be used. Pure. */
import {
  type ClusterNode,
  FENCE_ANNOTATION,
  type FenceRequest,
  type FencingMode,
  parseFenceRequest,
} from "../../crds/index.ts";
import { type Lease, leaseTerm } from "../../lib/kube/index.ts";
import { holderOf } from "./running.ts";

/** The confirmation by fence devices that a host is powered off. */
export interface ConfirmedOff {
  /** The names of the fence devices that powered the host off. */
  readonly by: string;
  /** `holder@leaseTransitions` of the host's Lease at the power-off, which identifies one boot of the host. */
  readonly boot: string;
  readonly renewTime: string;
}

/** Whether a host that a fence device powered off is still off: its Lease is unchanged, and it is not in corosync. */
export function isStillOff({ boot, renewTime }: ConfirmedOff, lease: Lease | undefined, isMember: boolean): boolean {
  return !isMember && lease !== undefined && leaseTerm(lease) === boot && lease.spec?.renewTime === renewTime;
}

/**
 * The node's effective `spec.fencing.mode`. `Both` (fence devices or watchdog) becomes `Hardware` (devices only) once
 * the devices have failed, if `afterFailure: None` forbids falling back to the watchdog.
 */
export function fencingInForce({ spec: { fencing }, status }: ClusterNode, lease: Lease | undefined): FencingMode {
  const order = status?.fence?.order;
  const haveFailed = lease !== undefined && order?.boot === leaseTerm(lease) && order.failures > 0;
  return fencing.mode === "Both" && fencing.afterFailure === "None" && haveFailed ? "Hardware" : fencing.mode;
}

export interface HostObservation {
  readonly isMember: boolean;
  /** The agent has not renewed its Lease for three renewal intervals. */
  readonly isSilent: boolean;
  readonly quorumOverride: boolean;
  /** A user has requested that the host be powered off. */
  readonly isRequested: boolean;
}

/** The user's request to power the host off, if it is for the current boot and has not expired. */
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
 * Whether fence devices may power the host off: it must have left corosync, and stopped renewing its Lease. A user must
 * also have requested the power-off if the fencing mode is Watchdog, or during a quorum override. An override can give
 * both sides of a network split quorum, and each could then power the other off.
 */
export function maySwitchOff({ spec }: ClusterNode, lease: Lease | undefined, host: HostObservation): boolean {
  const { mode, devices = [] } = spec.fencing;
  const isLost = holderOf(lease) === "agent" && host.isSilent && !host.isMember;
  return devices.length > 0 && isLost && (host.isRequested || (mode !== "Watchdog" && !host.quorumOverride));
}
