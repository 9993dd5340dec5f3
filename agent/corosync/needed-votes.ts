import type { Host } from "../host/index.ts";
import type { Quorum } from "./quorum.ts";

const TIMEOUT_MS = 5_000;

/**
 * Makes corosync need no more votes than the majority of those that it expects or has. When several hosts load a
 * configuration with fewer votes at the same moment, corosync 3.1 may go on to need as many as before: seen about once
 * in 40 such changes, each time with a node off. Then two of three nodes are not quorate. Loading the configuration
 * again does not help. It recounts when it is given its present number of expected votes.
 * @returns whether it had to be told
 */
export async function needOnlyMajority(host: Host, quorum: Quorum): Promise<boolean> {
  if (quorum.state !== "Running") return false;
  const { expected, highestExpected, total, needed } = quorum.votes;
  // While a member expects more, it has an older configuration, and its majority is needed, too. After an override,
  // more are there than expected.
  if (expected !== highestExpected || needed <= Math.floor(Math.max(expected, total) / 2) + 1) return false;
  await host.run("corosync-quorumtool", ["-e", String(expected)], { timeoutMs: TIMEOUT_MS });
  return true;
}
