/**
 * Converts the inputs of `fenceGate` to a stored proof and back, so that a fence can be verified later. Stored times
 * are milliseconds before the decision.
 */

import type {
  FenceEvidence,
  FenceProof,
  ProofLease,
  ProofMembership,
  ProofReport,
  ProofTimings,
} from "../../../crds/index.ts";
import { withoutUndefined } from "../../../lib/without-undefined.ts";
import { type GateInput, isProvenSilent, missingFor, REBOOTED, silentFor, totalVotes } from "./fence-gate.ts";
import type { FenceObservations, GateParameters } from "./lease-observations.ts";
import type { Timings } from "./timings.ts";
import type { Milliseconds } from "./types.ts";

/** The evidence and the delays from which `fenceGate` decides whether one node is proven off. */
export interface GateQuestion {
  readonly input: GateInput;
  readonly parameters: GateParameters;
}

/** The fields of a Lease that a fence proof stores. */
export type LeaseFacts = Pick<ProofLease, "holder" | "epoch" | "revision">;

export function gateParameters(timings: Timings): GateParameters {
  const { fenceDelay, leaseDuration, reportFreshness, silenceDelay, contactAge } = timings;
  return {
    fenceDelay: fenceDelay.milliseconds,
    leaseDuration: leaseDuration.milliseconds,
    reportFreshness: reportFreshness.milliseconds,
    silence: { delay: silenceDelay.milliseconds, contactAge: contactAge.milliseconds },
  };
}

/**
 * The CRD's size limits for a stored fence proof. A rejected status write would block the failover, so the proof is
 * truncated to fit, whatever a faulty or compromised agent reports.
 */
const MOST_REPORTS = 32;
const MOST_MEMBERS = 128;
const LONGEST_NAME = 63;
const LONGEST_HOLDER = 253;
const LONGEST_TIME = 1e12;

/**
 * Builds the evidence to store in a ClusterNode's status, after `fenceGate` has proven the node off.
 * @param timings the source of `question.parameters`
 * @param leases node -> its Lease at the time of the decision
 * @param now the time of the decision, on the monotonic clock
 * @param decisionTime the same time as a timestamp, for display
 */
export function fenceProof(
  question: GateQuestion,
  timings: Timings,
  leases: ReadonlyMap<string, LeaseFacts>,
  now: Milliseconds,
  decisionTime: string,
): FenceProof {
  const { input } = question;
  const lost = input.observations[input.node];
  const contact = lost?.report?.contactMilliseconds;
  const lease = {
    ...facts(leases.get(input.node)),
    ...(lost === undefined ? {} : { unchangedMilliseconds: whole(now - lost.changedAt) }),
    ...(contact === undefined ? {} : { contactMilliseconds: whole(contact) }),
  };
  // The fence proof needs no reports from other hosts if the node is confirmed off, released its Lease or rebooted.
  if (input.hardwareConfirmed !== undefined || lost?.released === true || input.rebooted)
    return { decisionTime, lease };
  const evidence = isProvenSilent(input, now, question.parameters) ? "Silence" : "Membership";
  return {
    decisionTime,
    evidence,
    lease,
    timings: recordedTimings(timings),
    totalVotes: whole(totalVotes(input)),
    ...(input.qdeviceVotes === 0 ? {} : { qdeviceVotes: whole(input.qdeviceVotes) }),
    memberships: memberships(question, evidence, leases, now),
  };
}

function recordedTimings(timings: Timings): ProofTimings {
  const { membershipChange, contactAge, leaseAge, quorumProofAge, watchdog } = timings;
  const { fenceDelay, silenceDelay, leaseDuration, reportFreshness } = timings;
  return {
    membershipChangeMilliseconds: membershipChange.milliseconds,
    contactAgeMilliseconds: contactAge.milliseconds,
    leaseAgeMilliseconds: leaseAge.milliseconds,
    quorumProofAgeMilliseconds: quorumProofAge.milliseconds,
    watchdogMilliseconds: watchdog.milliseconds,
    fenceDelayMilliseconds: fenceDelay.milliseconds,
    silenceDelayMilliseconds: silenceDelay.milliseconds,
    leaseDurationMilliseconds: leaseDuration.milliseconds,
    reportFreshnessMilliseconds: reportFreshness.milliseconds,
  };
}

/** The agents' reports that proved a node lost, grouped by corosync membership to store each member list once. */
function memberships(
  question: GateQuestion,
  evidence: FenceEvidence,
  leases: ReadonlyMap<string, LeaseFacts>,
  now: Milliseconds,
): ProofMembership[] {
  const { observations, node, votes } = question.input;
  const counted = attestations(question, now, evidence)
    .filter(({ proven, needed }) => proven >= needed)
    .sort((a, b) => (votes[b.reporter] ?? 0) - (votes[a.reporter] ?? 0) || (a.reporter < b.reporter ? -1 : 1));
  const found = new Map<string, ProofMembership>();
  for (const { reporter } of counted.slice(0, MOST_REPORTS)) {
    const seen = observations[reporter];
    const absence = seen?.lacking[node];
    if (seen === undefined || absence === undefined) continue;
    const { revision } = facts(leases.get(reporter));
    const { ringId, members = [], qdeviceVotes, ageMilliseconds = 0, silences } = seen.report ?? {};
    const report: ProofReport = withoutUndefined({
      nodeName: reporter,
      revision,
      votes: whole(votes[reporter] ?? 0),
      qdeviceVotes: qdeviceVotes === undefined ? undefined : whole(qdeviceVotes),
      renewedMilliseconds: whole(now - seen.changedAt),
      saidMilliseconds: whole(now - (seen.saidAfter ?? now)),
      watchedMilliseconds: whole(now - seen.begunAt),
      missingSinceMilliseconds: whole(now - absence.since),
      missingUntilMilliseconds: whole(now - absence.until),
      ageMilliseconds: whole(ageMilliseconds),
      silentMilliseconds: whole(silences?.[node] ?? 0),
    });
    const membership: ProofMembership = withoutUndefined({
      ringId: ringId?.slice(0, LONGEST_NAME),
      members: members.slice(0, MOST_MEMBERS).map((member) => member.slice(0, LONGEST_NAME)),
      reports: [],
    });
    found.getOrInsert(JSON.stringify([ringId, members]), membership).reports.push(report);
  }
  return [...found.values()];
}

/** One agent's evidence for a fence: how long it has had no contact with the lost node, and how long is needed. */
export interface Attestation {
  readonly reporter: string;
  readonly proven: Milliseconds;
  readonly needed: Milliseconds;
}

/** How long each agent has missed the lost node: its packets for `Silence` evidence, else its corosync membership. */
export function attestations(
  { input, parameters }: GateQuestion,
  now: Milliseconds,
  evidence: FenceEvidence,
): Attestation[] {
  const isSilence = evidence === "Silence";
  const needed = isSilence ? (parameters.silence?.delay ?? Number.POSITIVE_INFINITY) : parameters.fenceDelay;
  const found = isSilence ? silentFor(input, now, parameters) : missingFor(input, now, parameters);
  return [...found].map(([reporter, proven]) => ({ reporter, proven, needed }));
}

function facts({ holder, epoch, revision }: LeaseFacts = {}): LeaseFacts {
  return {
    ...(holder === undefined || holder === "" ? {} : { holder: holder.slice(0, LONGEST_HOLDER) }),
    ...(epoch === undefined ? {} : { epoch: whole(epoch) }),
    ...(revision === undefined ? {} : { revision: revision.slice(0, LONGEST_NAME) }),
  };
}

/** Fits a duration to the CRD's integer range. It rounds down, so that a stored fence proof does not overstate it. */
function whole(value: number): number {
  return Math.min(Math.max(0, Math.floor(value)), LONGEST_TIME);
}

/**
 * Rebuilds the arguments of `fenceGate` from a stored proof. Evaluate them with `now` = 0.
 * @param by the value of `FenceRecord.by`
 */
export function recordedQuestion(node: string, proof: FenceProof, by: string): GateQuestion {
  const { lease, memberships = [], totalVotes: leastTotal = 0, qdeviceVotes = 0 } = proof;
  const { holder, unchangedMilliseconds = 0, contactMilliseconds } = lease;
  const seen = { token: "", readAt: 0, released: false, renewed: true, spoke: true };
  const observations: Record<string, FenceObservations[string]> = {};
  const votes: Record<string, number> = {};
  for (const { ringId = "", members, reports } of memberships) {
    for (const report of reports) {
      const { nodeName } = report;
      const absence = { since: -report.missingSinceMilliseconds, until: -report.missingUntilMilliseconds };
      // A corosync membership proves the fenced node absent only if it omits that node and includes the reporting one.
      const isMissing = members.includes(nodeName) && !members.includes(node);
      votes[nodeName] = report.votes;
      observations[nodeName] = {
        ...seen,
        changedAt: -report.renewedMilliseconds,
        begunAt: -report.watchedMilliseconds,
        saidAfter: -report.saidMilliseconds,
        lacking: isMissing ? { [node]: absence } : {},
        report: {
          ringId,
          quorate: true,
          members,
          silences: { [node]: report.silentMilliseconds },
          ...(report.qdeviceVotes === undefined ? {} : { qdeviceVotes: report.qdeviceVotes }),
        },
      };
    }
  }
  observations[node] = {
    ...seen,
    released: by === "Released" && holder === undefined,
    changedAt: -unchangedMilliseconds,
    begunAt: -unchangedMilliseconds,
    lacking: {},
    report: { quorate: true, members: [], ...(contactMilliseconds === undefined ? {} : { contactMilliseconds }) },
  };
  return {
    input: {
      observations,
      node,
      votes,
      qdeviceVotes,
      leastTotal,
      quorumOverride: false,
      fencing: "Both",
      ...(confirmsOff(by) ? { hardwareConfirmed: { device: by } } : {}),
      ...(by === REBOOTED && { rebooted: true }),
    },
    parameters: proof.timings === undefined ? NO_PROOF : gateParameters(timingsOnRecord(proof.timings)),
  };
}

/** Whether a fence (`FenceRecord.by`) rests on a user's or a fence device's confirmation that the host is off. */
export function confirmsOff(by: string | undefined): boolean {
  return by !== "Released" && by !== "Watchdog" && by !== REBOOTED;
}

/** Infinite delays, so that a stored fence proof without timings cannot be verified by elapsed time. */
const NO_PROOF: GateParameters = {
  fenceDelay: Number.POSITIVE_INFINITY,
  leaseDuration: Number.POSITIVE_INFINITY,
  reportFreshness: 0,
};

/** Converts the timings in a stored fence proof back to `Timings`, so that the proof can be verified. */
export function timingsOnRecord(recorded: ProofTimings): Timings {
  const of = (milliseconds: number) => ({ milliseconds, because: "it is on record" });
  return {
    membershipChange: of(recorded.membershipChangeMilliseconds),
    contactAge: of(recorded.contactAgeMilliseconds),
    leaseAge: of(recorded.leaseAgeMilliseconds),
    quorumProofAge: of(recorded.quorumProofAgeMilliseconds),
    watchdog: of(recorded.watchdogMilliseconds),
    fenceDelay: of(recorded.fenceDelayMilliseconds),
    silenceDelay: of(recorded.silenceDelayMilliseconds),
    leaseDuration: of(recorded.leaseDurationMilliseconds),
    reportFreshness: of(recorded.reportFreshnessMilliseconds),
    // Placeholders: verifying a fence proof does not use these two timings, so they are not stored.
    leaseRenewal: of(0),
    recoveryBound: of(0),
  };
}
