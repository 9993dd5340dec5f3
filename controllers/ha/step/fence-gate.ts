import type { FenceObservations, GateParameters, MembershipReport } from "./lease-observations.ts";
import type { FenceVerdict, Milliseconds } from "./types.ts";

/** Recorded instead of a fence device's name when a user confirmed that the host is off. */
export const BY_HAND = "ByHand";

/** The value of `lastFence.by` for a host that cannot run HA guests, because it has had no agent since its reboot. */
export const REBOOTED = "Rebooted";

export interface GateInput {
  readonly observations: FenceObservations;
  readonly node: string;
  /** Node -> its corosync votes, whether it is online or not. A node that has not joined has none. */
  readonly votes: Readonly<Record<string, number>>;
  /** The QDevice's configured corosync votes, or 0. If an agent reports more, only this many count. */
  readonly qdeviceVotes: number;
  /** A lower bound on the total corosync votes, including the QDevice's. Fencing needs a majority of the total. */
  readonly leastTotal?: number;
  readonly quorumOverride: boolean;
  /** What can prove the node off: its watchdog's timeout, a fence device (`Hardware`), or whichever comes first. */
  readonly fencing: "Watchdog" | "Hardware" | "Both";
  /** Set if fence devices or a user confirmed that the host is off, and its Lease has not changed since. */
  readonly hardwareConfirmed?: { readonly device: string };
  /** Whether the host rebooted and its agent did not start within the grace period, so that it runs no HA guests. */
  readonly rebooted?: boolean;
}

/** Decides whether `input.node` is proven off, so that the CRM may take its Lease and fail its guests over. */
export function fenceGate(input: GateInput, now: Milliseconds, parameters: GateParameters): FenceVerdict {
  if (input.hardwareConfirmed) {
    const { device } = input.hardwareConfirmed;
    const who = device === BY_HAND ? "a person" : `fence device ${device}`;
    return {
      proven: true,
      confirmedOff: true,
      confirmedBy: device,
      reasons: [`${who} confirmed that node ${input.node} is off`],
    };
  }
  if (input.observations[input.node]?.released === true && !input.quorumOverride) {
    return {
      proven: true,
      reasons: [
        `the agent of node ${input.node} released its lease, or the node was fenced: no guest under HA runs there`,
      ],
    };
  }
  if (input.rebooted === true && !input.quorumOverride) {
    const why = `the keeper of node ${input.node} reports a new boot in which no agent has worked: no guest under HA runs there`;
    return { proven: true, rebooted: true, reasons: [why] };
  }
  const isSilent = isProvenSilent(input, now, parameters);
  const checks = isSilent ? CHECKS : [...CHECKS, isReportedGone];
  const missing = checks.map((check) => check(input, now, parameters)).filter((reason) => reason !== undefined);
  if (missing.length > 0)
    return { proven: false, reasons: [...missing, ...disagreements(input.observations, now, parameters)] };
  return {
    proven: true,
    reasons: [
      `the lease of node ${input.node} has not changed for ${parameters.leaseDuration} ms`,
      isSilent
        ? `hosts with a majority of the votes have received nothing from it for ${parameters.silence?.delay} ms, and their agents report a membership without it`
        : `agents with a majority of the votes have reported it gone for ${parameters.fenceDelay} ms`,
    ],
  };
}

type Check = (input: GateInput, now: Milliseconds, parameters: GateParameters) => string | undefined;

/** The preconditions for fencing by timeout. Each returns why it is unmet, and users are shown all unmet ones. */
const CHECKS: readonly Check[] = [
  ({ fencing, node }) =>
    fencing === "Hardware"
      ? `node ${node} is fenced by hardware only; no device has confirmed that it is off`
      : undefined,

  // With `spec.quorumOverride`, a cut-off host can stay quorate, so its absence does not prove a watchdog reset.
  ({ quorumOverride }) =>
    quorumOverride ? "a quorum override is active; only a fence device can prove that the node is off" : undefined,

  ({ observations, node }, now, { leaseDuration }) => {
    const seen = observations[node];
    if (!seen) return `the lease of node ${node} has not been read yet`;
    const unchanged = now - seen.changedAt;
    return unchanged >= leaseDuration
      ? undefined
      : `the lease of node ${node} has been unchanged for ${Math.floor(unchanged)} of ${leaseDuration} ms`;
  },
];

const isReportedGone: Check = (input, now, parameters) => {
  const total = totalVotes(input);
  const { votes, longest } = votesWithout(input, now, parameters);
  if (votes * 2 > total) return undefined;
  const progress =
    longest === undefined
      ? "no fresh report lacks it"
      : `the longest uninterrupted report has lasted for ${Math.floor(longest)} of ${parameters.fenceDelay} ms`;
  return `agents with ${votes} of ${total} votes have proven node ${input.node} gone, more than half is needed; ${progress}`;
};

/** The corosync votes of all nodes and the QDevice. Fencing by timeout needs reports from a majority of them. */
export function totalVotes({ votes, qdeviceVotes, leastTotal = 0 }: GateInput): number {
  return Math.max(Object.values(votes).reduce((sum, each) => sum + each, 0) + qdeviceVotes, leastTotal);
}

/** Whether hosts with a majority of the votes have had no packet from the node for so long that it must have reset. */
export function isProvenSilent(input: GateInput, now: Milliseconds, parameters: GateParameters): boolean {
  return votesOfSilence(input, now, parameters) * 2 > totalVotes(input);
}

/**
 * Sums the votes of hosts that have had no corosync packet from the lost node for `silence.delay`. A majority proves
 * that the node's keeper has stopped petting the watchdog, because petting needs ping replies from a majority. The
 * QDevice (an external vote) is excluded, because it may be voting for the lost node.
 */
function votesOfSilence(input: GateInput, now: Milliseconds, parameters: GateParameters): number {
  const { silence } = parameters;
  if (silence === undefined) return 0;
  let sum = 0;
  for (const [reporter, proven] of silentFor(input, now, parameters))
    if (proven >= silence.delay) sum += input.votes[reporter] ?? 0;
  return sum;
}

/** For each other node with a current Lease: how long it has provably received no corosync packet from `node`. */
export function silentFor(
  { observations, node }: GateInput,
  now: Milliseconds,
  { silence, reportFreshness, leaseDuration }: GateParameters,
): Map<string, Milliseconds> {
  const found = new Map<string, Milliseconds>();
  const lost = observations[node];
  const contactAge = lost?.report?.contactMilliseconds ?? Number.POSITIVE_INFINITY;
  if (lost === undefined || silence === undefined || contactAge > silence.contactAge) return found;
  for (const [reporter, { renewed, changedAt, begunAt, saidAfter, lacking, report }] of Object.entries(observations)) {
    if (reporter === node || !renewed || now - changedAt > reportFreshness || lacking[node] === undefined) continue;
    if (saidAfter === undefined || saidAfter < lost.changedAt + leaseDuration) continue;
    // Record how long the reporter has received no packets from the lost host. Exclude the time before the CRM began to
    // watch the Leases, because the host's quorum settings at that time are unknown.
    found.set(reporter, Math.min(report?.silences?.[node] ?? 0, saidAfter - begunAt));
  }
  return found;
}

/**
 * Sums the corosync votes of the hosts that have reported the lost node absent for at least `fenceDelay`, and the
 * QDevice's votes for their partition.
 */
function votesWithout(
  input: GateInput,
  now: Milliseconds,
  parameters: GateParameters,
): { votes: number; longest: Milliseconds | undefined } {
  const { observations, votes, qdeviceVotes } = input;
  let sum = 0;
  let device = 0;
  for (const [reporter, proven] of missingFor(input, now, parameters)) {
    if (proven < parameters.fenceDelay) continue;
    sum += votes[reporter] ?? 0;
    // The QDevice votes for a whole partition, and each host in it reports these votes. Count them only once.
    device = Math.max(device, Math.min(qdeviceVotes, observations[reporter]?.report?.qdeviceVotes ?? 0));
  }
  // For display only: how long each host has missed the lost node, without waiting for that node's Lease to expire.
  const durations = [...missingFor(input, now, { ...parameters, leaseDuration: 0 }).values()];
  return { votes: sum + device, longest: durations.length === 0 ? undefined : Math.max(...durations) };
}

/** For each other node with a current Lease: how long it has provably had quorum while `node` was absent. */
export function missingFor(
  { observations, node }: GateInput,
  now: Milliseconds,
  { reportFreshness, leaseDuration }: GateParameters,
): Map<string, Milliseconds> {
  const found = new Map<string, Milliseconds>();
  const lease = observations[node];
  for (const [reporter, seen] of Object.entries(observations)) {
    const absence = seen.lacking[node];
    if (reporter === node || !seen.renewed || !absence || now - seen.changedAt > reportFreshness) continue;
    if (lease === undefined || absence.until < lease.changedAt + leaseDuration) continue;
    found.set(reporter, absence.until - absence.since);
  }
  return found;
}

/**
 * Warns of reports with the same ring ID but different members, which indicate a corosync fault. This does not block a
 * fence: each report still counts.
 */
function disagreements(observations: FenceObservations, now: Milliseconds, parameters: GateParameters): string[] {
  const reports = Object.entries(observations)
    .filter(([, seen]) => seen.renewed && now - seen.changedAt <= parameters.reportFreshness)
    .flatMap(([node, { report }]) => (report?.ringId === undefined || report.hasUnnamed ? [] : [{ node, report }]))
    .sort((a, b) => (a.node < b.node ? -1 : 1));
  // Hosts that report the same corosync ring ID must list the same members. Compare each host with the ring's first.
  for (const [one, ...others] of Map.groupBy(reports, ({ report }) => report.ringId).values()) {
    for (const other of others) {
      if (one === undefined || isSameList(one.report.members, other.report.members)) continue;
      const differences = [onlyOf(one, other), onlyOf(other, one)].filter((each) => each !== undefined);
      if (differences.length === 0) continue;
      return [
        `nodes ${one.node} and ${other.node} report ring ${one.report.ringId} with different members (${differences.join("; ")}); check corosync-cfgtool -s on both`,
      ];
    }
  }
  return [];
}

const isSameList = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((each, i) => each === b[i]);

interface ReportOf {
  readonly node: string;
  readonly report: MembershipReport;
}

function onlyOf({ node, report }: ReportOf, other: ReportOf): string | undefined {
  const only = report.members.filter((member) => !other.report.members.includes(member)).sort();
  return only.length === 0 ? undefined : `only ${node} has ${only.join(", ")}`;
}
