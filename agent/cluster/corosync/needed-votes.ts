import type { Host } from "../../host/index.ts";
import type { Quorum } from "./quorum.ts";

const TIMEOUT_MS = 5_000;

/**
 * Makes corosync recalculate its quorum if it requires more than a majority of the expected or present votes. When
 * several hosts load a configuration with fewer votes simultaneously, corosync 3.1 may keep the old threshold (seen in
 * about 1 of 40 such changes, always with a node down). Two of three nodes are then not quorate. Reloading does not
 * help, but setting the expected votes to their current value does.
 * @returns whether a recalculation was requested
 */
export async function recalculateQuorum(host: Host, quorum: Quorum): Promise<boolean> {
  if (quorum.state !== "Running") return false;
  const { expected, highestExpected, total, needed } = quorum.votes;
  // Corosync rightly needs more than a majority of the expected votes if a member with an older corosync.conf expects
  // more, or if more votes are present than expected, as after the Cluster's `spec.quorumOverride`.
  if (expected !== highestExpected || needed <= Math.floor(Math.max(expected, total) / 2) + 1) return false;
  await host.run("corosync-quorumtool", ["-e", String(expected)], { timeoutMs: TIMEOUT_MS });
  return true;
}
