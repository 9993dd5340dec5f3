import { classify, NO_SPACE, QuorateError, type Reason } from "../../../../lib/errors.ts";
import { CommandError } from "../../../host/index.ts";

export const BUSY = /is busy/i;

interface Failure {
  readonly printed: RegExp;
  readonly reason: Reason;
  readonly next: string;
}

const FAILURES: readonly Failure[] = [
  {
    printed: NO_SPACE,
    reason: "NoSpace",
    next: "free space in the pool or enlarge it",
  },
  {
    printed: /key (is )?not loaded|key must be loaded|key load error|key material|passphrase too/i,
    reason: "KeyNotLoaded",
    next: "put the same passphrase into the storage's keyFile on each host, or load the key with zfs load-key",
  },
  {
    printed: /stream requires -L|destination contains large blocks/i,
    reason: "NoCommonBase",
    next: "the copy has large blocks, which were split on their way to the source; name the target in spec.setAsideOnNodeName to send everything again",
  },
  {
    printed: /has been modified/i,
    reason: "TargetModified",
    next: "the copy was written to after the last replication; nothing of it is overwritten",
  },
  {
    printed: /does not match incremental source/i,
    reason: "Diverged",
    next: "the copy's newest snapshot is not the base of this difference",
  },
  {
    printed: /destination .* exists|dataset already exists/i,
    reason: "NameTaken",
    next: "a dataset of that name is there already; rename it or remove it by hand",
  },
  { printed: /bookmark exists/i, reason: "NameTaken", next: "it is a bookmark of another snapshot, and is left alone" },
  {
    printed: /has dependent clones/i,
    reason: "Locked",
    next: "a recovery point or another clone depends on it; destroy or promote that first",
  },
  { printed: /being held/i, reason: "Locked", next: "somebody else has a hold on it" },
  {
    printed: BUSY,
    reason: "Locked",
    next: "something on this host has it open or holds it",
  },
  {
    printed: /dataset does not exist|no such pool/i,
    reason: "StorageMissing",
    next: "create the dataset or correct the storage in the Cluster",
  },
  {
    printed: /zfs-fuse daemon|ZFS modules|ZFS library|\/dev\/zfs|no such command/i,
    reason: "StorageMissing",
    next: "install and start ZFS on this host",
  },
  {
    printed: /invalid backup stream|incomplete stream|checksum mismatch|stream is corrupt/i,
    reason: "StreamBroken",
    next: "the stream ended early; the next run sends again",
  },
  {
    printed: /I\/O is currently suspended/i,
    reason: "StorageFailed",
    next: "the pool has lost disks; see zpool status, and run zpool clear when they are back",
  },
  {
    // "Invalid exchange" is the C library's message for a ZFS checksum error.
    printed: /input\/output error|invalid exchange|I\/O error/i,
    reason: "StorageFailed",
    next: "the pool cannot read or write some data; zpool status -v names them",
  },
];

/** Gives a failed ZFS command a specific reason, such as NoSpace, and a remedy, if its output is recognized. */
export function zfsFailure(error: unknown): QuorateError {
  const known = classify(error);
  const printed = (error instanceof CommandError ? error.stderr : known.message).replaceAll(/[\s|]+/g, " ");
  const failure = FAILURES.find(
    (candidate) => candidate.printed.test(printed) || candidate.printed.test(known.message),
  );
  if (failure === undefined) return known;
  return new QuorateError(failure.reason, `${known.message}; ${failure.next}`, { cause: error });
}
