import type { Host } from "../../host/index.ts";
import type { Quorum } from "./quorum.ts";

const TIMEOUT_MS = 5_000;

/**
 * Works around a bug in corosync 3.1: after a reload that removes votes while a node is down, it sometimes keeps the
 * old quorum threshold, so that two of three nodes lack quorum. Setting the expected votes to their current value
 * forces a recalculation; another reload does not.
 * @returns whether a recalculation was requested
 */
export async function recalculateQuorum(host: Host, quorum: Quorum): Promise<boolean> {
  if (quorum.state !== "Running") return false;
  const { expected, highestExpected, total, needed } = quorum.votes;
  // Corosync's quorum threshold is stale only if it exceeds a majority of both the expected and the present votes.
  // Leave it alone while another member, with an older corosync.conf, expects more votes than this one.
  if (expected !== highestExpected || needed <= Math.floor(Math.max(expected, total) / 2) + 1) return false;
  await host.run("corosync-quorumtool", ["-e", String(expected)], { timeoutMs: TIMEOUT_MS });
  return true;
}
