import type { LeaseBeat } from "../../crds/index.ts";

/** The fields that order the versions of a node's Lease. */
export interface LeasePosition {
  readonly uid: string | undefined;
  readonly epoch: number;
  readonly beat: LeaseBeat;
}

/**
 * Describes how a Lease has returned to an earlier version, which only an etcd restore can cause. Uptimes are
 * comparable only within one boot, and epochs only within one object. Other restores are left to the agents.
 */
export function regressionOf(before: LeasePosition, { uid, epoch, beat }: LeasePosition): string | undefined {
  if (beat.bootId !== before.beat.bootId)
    return uid === before.uid && epoch < before.epoch ? `from epoch ${before.epoch} to ${epoch}` : undefined;
  const [was, is] = [before.beat.milliseconds, beat.milliseconds];
  return is < was ? `from beat ${was} to ${is}` : undefined;
}
