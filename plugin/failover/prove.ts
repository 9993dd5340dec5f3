/** Re-verifies a recorded fence proof with the controllers' own decision functions. Pure: it needs no cluster. */

import {
  type Attestation,
  attestations,
  CLOCK_RATE_ERROR,
  checkTimings,
  fenceGate,
  type GateQuestion,
  recordedQuestion,
  timingsOnRecord,
  totalVotes,
} from "../../controllers/ha/step/index.ts";
import type {
  ClusterNode,
  FenceEvidence,
  FenceProof,
  FenceRecord,
  ProofReport,
  ProofTimings,
} from "../../crds/index.ts";

/** The result of `kubectl quorate prove`. */
export interface FenceCheck {
  readonly name: string;
  readonly namespace: string | undefined;
  readonly fenceTime: string | undefined;
  /** The recorded fencing method: Watchdog, Released, Rebooted, ByHand, or the name of a fence device. */
  readonly by: string;
  /** Whether the recorded evidence passes every check, and so proves that the fence was safe. */
  readonly holds: boolean;
  /** The individual checks of the fence's evidence, each with its result and one explanatory sentence. */
  readonly steps: readonly ProofStep[];
}

export interface ProofStep {
  readonly holds: boolean;
  readonly says: string;
}

/** Re-verifies the node's last fence from the proof in its status. Undefined if no proof is recorded. */
export function checkFence({ metadata, status }: ClusterNode): FenceCheck | undefined {
  const record = status?.fence?.lastFence;
  if (record?.proof === undefined) return undefined;
  const { by = "Watchdog", fenceTime } = record;
  const steps = stepsOf(metadata.name, record, record.proof, by);
  const holds = steps.every((step) => step.holds);
  return { name: metadata.name, namespace: metadata.namespace, fenceTime, by, holds, steps };
}

function stepsOf(node: string, record: FenceRecord, proof: FenceProof, by: string): ProofStep[] {
  const missing = missingIn(proof, by);
  if (missing.length > 0)
    return [
      { holds: false, says: `The record is incomplete: these fields are missing or invalid: ${missing.join(", ")}.` },
    ];
  const question = recordedQuestion(node, proof, by);
  const { proven, reasons } = fenceGate(question.input, 0, question.parameters);
  const gate = proven
    ? "The fence gate of the controllers accepts this record."
    : `The fence gate of the controllers rejects this record: ${reasons.join("; ")}.`;
  return [...reasonsFor(node, record, proof, by, question), { holds: proven, says: gate }];
}

function reasonsFor(
  node: string,
  { reason }: FenceRecord,
  proof: FenceProof,
  by: string,
  question: GateQuestion,
): ProofStep[] {
  const { holder, epoch = 0 } = proof.lease;
  if (by === "Released") {
    const says = `Nobody held the Lease of ${node} (epoch ${epoch}): its agent had released it, or the node had been fenced before. So no guest under HA ran there.`;
    return [{ holds: holder === undefined, says }];
  }
  if (by === "Rebooted") {
    const says = `The keeper of ${node} announced a new boot in which no agent had worked and the watchdog was never armed, while the Lease (epoch ${epoch}) did not change. The fence rests on this announcement.`;
    return [{ holds: true, says }];
  }
  if (by === "ByHand") {
    const says = `An administrator confirmed that the host of ${node} was off and would stay off, for its boot ${holder ?? "?"} (epoch ${epoch}). The fence rests on this confirmation alone.`;
    return [{ holds: holder !== undefined, says }];
  }
  if (by !== "Watchdog" || proof.timings === undefined) {
    const says = `The fence device "${by}" confirmed that ${node} was off. The fence rests on this confirmation${reason === undefined ? "" : `: ${reason}`}.`;
    return [{ holds: true, says }];
  }
  return timeSteps(node, proof, proof.timings, question);
}

/** The steps of a watchdog fence proof, which show that the host was reset before its Lease was taken. */
function timeSteps(node: string, proof: FenceProof, timings: ProofTimings, question: GateQuestion): ProofStep[] {
  const { evidence = "Membership" } = proof;
  const attested = attestations(question, 0, evidence);
  const { leaseDurationMilliseconds: leaseDuration } = timings;
  const { holder = "nobody", epoch = 0, unchangedMilliseconds: unchanged = 0 } = proof.lease;
  const isUnchanged = unchanged >= leaseDuration;
  return [
    waitStep(timings, evidence),
    ...(proof.memberships ?? []).flatMap(({ ringId = "?", members, reports }) =>
      reports.map((report) => {
        const attestation = attested.find(({ reporter }) => reporter === report.nodeName);
        return reportStep(node, report, attestation, evidence, `${ringId} (${members.join(", ")})`);
      }),
    ),
    votesStep(question, attested, evidence),
    {
      holds: isUnchanged,
      says: `The Lease of ${node} had not changed for ${compared(unchanged, "L", leaseDuration)}. ${holder} held it under epoch ${epoch}.`,
    },
  ];
}

function waitStep(timings: ProofTimings, evidence: FenceEvidence): ProofStep {
  const unsafe = checkTimings(timingsOnRecord(timings));
  if (unsafe !== undefined) return { holds: false, says: `The wait was too short: ${unsafe.message}.` };
  const { quorumProofAgeMilliseconds: f, watchdogMilliseconds: w } = timings;
  const [who, name, first, delay, until] =
    evidence === "Silence"
      ? (["no majority reaches", "D", timings.contactAgeMilliseconds, "S", timings.silenceDelayMilliseconds] as const)
      : (["was cut off", "T", timings.membershipChangeMilliseconds, "M", timings.fenceDelayMilliseconds] as const);
  const sum = `${name} + F + W = ${first} + ${f} + ${w} = ${first + f + w} ms`;
  return {
    holds: true,
    says: `A host that ${who} is reset by its watchdog after at most ${sum}. ${delay} = ${until} ms covers that, also when clocks differ by ${CLOCK_RATE_ERROR * 100} %.`,
  };
}

function reportStep(
  node: string,
  report: ProofReport,
  attestation: Attestation | undefined,
  evidence: FenceEvidence,
  ring: string,
): ProofStep {
  const { nodeName: reporter, renewedMilliseconds: renewed } = report;
  const who = `${reporter} (${counted(report.votes)})`;
  if (attestation === undefined)
    return {
      holds: false,
      says: `The report of ${who} does not count: it is too old (${renewed} ms), from before the last renewal of ${node} had run out, or of a membership that has ${node} or lacks ${reporter}: ${ring}.`,
    };
  const { proven, needed } = attestation;
  const says =
    evidence === "Silence"
      ? `${who} had received nothing from ${node} for ${compared(proven, "S", needed)}. Its report was ${renewed} ms old, of the membership ${ring}.`
      : `${who} had reported memberships without ${node} for ${compared(proven, "M", needed)}. The last report was ${renewed} ms old, of the membership ${ring}.`;
  return { holds: proven >= needed, says };
}

function votesStep({ input }: GateQuestion, attested: readonly Attestation[], evidence: FenceEvidence): ProofStep {
  const proving = attested.filter(({ proven, needed }) => proven >= needed);
  const ofNodes = proving.reduce((sum, { reporter }) => sum + (input.votes[reporter] ?? 0), 0);
  const given = proving.map(({ reporter }) => input.observations[reporter]?.report?.qdeviceVotes ?? 0);
  // "Silence" evidence shows only that the other nodes had no contact with the lost node. The QDevice may still have
  // been voting for that node, so its votes do not count toward the majority needed for fencing.
  const ofDevice = evidence === "Silence" ? 0 : Math.min(input.qdeviceVotes, Math.max(0, ...given));
  const votes = ofNodes + ofDevice;
  const total = totalVotes(input);
  const isMajority = votes * 2 > total;
  const device = ofDevice === 0 ? "" : `, with ${ofDevice} of the QDevice`;
  return {
    holds: isMajority,
    says: `Together they had ${votes} of ${total} votes${device}, ${isMajority ? "more" : "not more"} than half.`,
  };
}

function compared(time: number, name: string, needed: number): string {
  return `${time} ms ${time >= needed ? ">=" : "<"} ${name} = ${needed} ms`;
}

function counted(votes: number): string {
  return votes === 1 ? "1 vote" : `${votes} votes`;
}

const OF_TIMINGS: readonly (keyof ProofTimings)[] = [
  "membershipChangeMilliseconds",
  "contactAgeMilliseconds",
  "leaseAgeMilliseconds",
  "quorumProofAgeMilliseconds",
  "watchdogMilliseconds",
  "fenceDelayMilliseconds",
  "silenceDelayMilliseconds",
  "leaseDurationMilliseconds",
  "reportFreshnessMilliseconds",
];
const OF_REPORT: readonly (keyof ProofReport)[] = [
  "votes",
  "renewedMilliseconds",
  "saidMilliseconds",
  "watchedMilliseconds",
  "missingSinceMilliseconds",
  "missingUntilMilliseconds",
  "silentMilliseconds",
];

/** Lists a fence proof's missing or invalid numbers, with which the checks of the proof could wrongly succeed. */
function missingIn(proof: FenceProof, by: string): string[] {
  const { lease, timings, memberships, totalVotes, qdeviceVotes = 0 } = proof;
  const numbers: [string, unknown][] = [];
  if (by === "Watchdog") {
    numbers.push(["lease.unchangedMilliseconds", lease.unchangedMilliseconds]);
    numbers.push(["totalVotes", totalVotes], ["qdeviceVotes", qdeviceVotes]);
    numbers.push(["lease.contactMilliseconds", lease.contactMilliseconds ?? 0]);
    for (const name of OF_TIMINGS) numbers.push([`timings.${name}`, timings?.[name]]);
    for (const report of (memberships ?? []).flatMap(({ reports }) => reports))
      for (const name of OF_REPORT) numbers.push([`${report.nodeName}.${name}`, report[name]]);
  }
  return numbers.flatMap(([name, value]) => (Number.isSafeInteger(value) && (value as number) >= 0 ? [] : [name]));
}
