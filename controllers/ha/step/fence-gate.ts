/**
 * Decides whether the CRM may fence a node by taking its Lease. Times are measured on the CRM's monotonic clock, from
 * when it observed a change. Other hosts' timestamps can only reduce the proven duration. A new leader starts without
 * observations, so both the Lease duration (L) and the fence delay (M) restart.
 *
 * The gate opens if a fence device confirmed that the node is off, its agent released the Lease, or its host rebooted
 * without an agent. It also opens if all of these hold:
 *
 * - The node's Lease has not changed for L.
 * - Agents with a majority of the votes report a quorate membership without the node. Either they have done so
 *   continuously for M, from their first such report to their second newest, or their hosts have received nothing from
 *   the node for the silence delay.
 * - No quorum override is active.
 *
 * A host without quorum can stay up by renewing its Lease, and rejoin at the last moment. So a report counts only if it
 * describes a time after that Lease expired.
 */
import type { LeaseBeat } from "../../../crds/index.ts";
import type { FenceVerdict, Milliseconds } from "./types.ts";

/** The Lease of one node as just read: its heartbeat, and its agent's membership report. */
export interface LeaseSample {
  readonly node: string;
  /** Changes with every write, whoever wrote it (holder, renew time, transitions). */
  readonly token: string;
  /**
   * The Lease's holder. Its report counts only while the agent holds it, so that a write by the CRM cannot make a dead
   * node's report appear fresh. `none`: the agent released the Lease, or the node was fenced.
   */
  readonly holder: "agent" | "crm" | "none";
  /** The agent reports running HA guests. It can do so in an unheld Lease, while it waits to reacquire it. */
  readonly runsGuests?: boolean;
  /** The membership report that the agent wrote with its last renewal. Undefined: none. */
  readonly report?: MembershipReport;
  readonly beat?: LeaseBeat | undefined;
}

export interface MembershipReport {
  /** Corosync's membership ID. No node can have joined or left between two reports with the same ID. */
  readonly ringId?: string;
  readonly quorate: boolean;
  /** The members' node names, according to the reporter's corosync. */
  readonly members: readonly string[];
  /** Some members could not be mapped to a name. They could be any node, so this report proves no node absent. */
  readonly hasUnnamed?: boolean;
  /**
   * How old corosync's answer was when the report was written; 0 when absent. The report describes the moment of that
   * answer.
   */
  readonly ageMilliseconds?: Milliseconds;
  /** Votes that a QDevice gives this partition. */
  readonly qdeviceVotes?: number;
  /**
   * The host pets its watchdog only if members with enough votes answered pings within this time. Absent if the host
   * does not enforce that.
   */
  readonly contactMilliseconds?: Milliseconds;
  /** Node -> how long no link had received anything from it when corosync was queried. */
  readonly silences?: Readonly<Record<string, Milliseconds>>;
  /** Members whose keeper announces that no agent has been active since the host booted. */
  readonly vacant?: readonly string[];
}

interface Observation {
  readonly token: string;
  readonly readAt: Milliseconds;
  readonly released: boolean;
  /** When this token was first seen. */
  readonly changedAt: Milliseconds;
  /** When the CRM's uninterrupted observation of the Lease began. */
  readonly begunAt: Milliseconds;
  /** A lower bound on the time that the newest report describes. Absent for the first report observed. */
  readonly saidAfter?: Milliseconds;
  /** The reporter's boot ID and uptime in its newest renewal, and an upper bound on when that was written. */
  readonly written?: { readonly beat: LeaseBeat; readonly by: Milliseconds };
  /** The agent was observed renewing the Lease as its holder, so the report is not left over from a dead host. */
  readonly renewed: boolean;
  /** As `renewed`, but also when the agent does not hold the Lease. */
  readonly spoke: boolean;
  readonly report?: MembershipReport;
  /** Node -> the interval in which this agent's reports were continuously quorate and omitted that node. */
  readonly lacking: Readonly<Record<string, Absence>>;
}

interface Absence {
  /** When the CRM saw the first report that omitted the node. */
  readonly since: Milliseconds;
  /**
   * The end of the proven absence: when the second newest report was seen, minus the age of corosync's answer in the
   * newest. The newest was written after the second newest, whatever their delivery delays. Subtracting the age keeps a
   * repeated stale answer from extending the proof.
   */
  readonly until: Milliseconds;
}

export type FenceObservations = Readonly<Record<string, Observation>>;

export interface GateParameters {
  /** How long a majority must report the node absent (M). */
  readonly fenceDelay: Milliseconds;
  /** How long the node's Lease must be unchanged (L). */
  readonly leaseDuration: Milliseconds;
  /** When a reporter is silent for longer than this, its proof starts again. */
  readonly reportFreshness: Milliseconds;
  /** Parameters of the proof by silence. If absent, that proof is disabled. */
  readonly silence?: {
    /** How long a majority must have received nothing from the node. */
    readonly delay: Milliseconds;
    /** The maximum ping age (D) that `delay` assumes. Silence cannot fence a host that reports a larger one. */
    readonly contactAge: Milliseconds;
  };
}

/** Recorded instead of a fence device's name when a user confirmed that the host is off. */
export const BY_HAND = "ByHand";

/** Recorded instead of a fence device's name when the host rebooted without an agent. */
export const REBOOTED = "Rebooted";

export interface GateInput {
  readonly observations: FenceObservations;
  readonly node: string;
  /** Votes of every node in the configuration, present or not. A node that is in no configuration has none. */
  readonly votes: Readonly<Record<string, number>>;
  /** The QDevice's configured votes, or 0. Caps the QDevice votes that reports claim. */
  readonly qdeviceVotes: number;
  /** A lower bound on the vote total, including the QDevice, from which the majority is computed. */
  readonly leastTotal?: number;
  readonly quorumOverride: boolean;
  /** `Hardware`: only a fence device can prove that the node is off. `Both`: the first proof counts. */
  readonly fencing: "Watchdog" | "Hardware" | "Both";
  /** Set if fence devices or a user confirmed that the host is off, and its Lease has not changed since. */
  readonly hardwareConfirmed?: { readonly device: string };
  /** The host provably rebooted (`isProvenVacant`), and its agent has not started within the grace period. */
  readonly rebooted?: boolean;
}

/**
 * Updates the observations with all Leases as they were just read.
 * @param nodes all nodes of the configuration. One that a report does not name counts as missing in it.
 * @param now the CRM's monotonic clock, at or after the read.
 */
export function observeLeases(
  before: FenceObservations,
  samples: readonly LeaseSample[],
  nodes: readonly string[],
  now: Milliseconds,
  parameters: GateParameters,
): FenceObservations {
  const after: Record<string, Observation> = {};
  for (const sample of samples) after[sample.node] = observe(before[sample.node], sample, nodes, now, parameters);
  return after;
}

function observe(
  seen: Observation | undefined,
  sample: LeaseSample,
  nodes: readonly string[],
  now: Milliseconds,
  parameters: GateParameters,
): Observation {
  const { token } = sample;
  const report = sample.holder === "agent" ? sample.report : undefined;
  const released = sample.holder === "none" && sample.runsGuests !== true;
  const read = { token, readAt: now, released, ...(report === undefined ? {} : { report }) };
  // The CRM may have missed changes during a gap in its own reads, so the observation restarts.
  const old = seen !== undefined && now - seen.readAt <= parameters.reportFreshness ? seen : undefined;
  if (!old) return { ...read, changedAt: now, begunAt: now, renewed: false, spoke: false, lacking: {} };
  if (old.token === token) return { ...old, readAt: now, released: read.released };
  const gap = now - old.changedAt > parameters.reportFreshness;
  const continued = !gap && old.report?.ringId === report?.ringId;
  const lacking: Record<string, Absence> = {};
  const written = sample.beat && { beat: sample.beat, by: writtenBy(sample.beat, gap ? undefined : old.written, now) };
  const saidAfter = Math.min(old.changedAt, written?.by ?? now) - (report?.ageMilliseconds ?? 0);
  if (report?.quorate === true && report.members.includes(sample.node) && report.hasUnnamed !== true) {
    for (const node of nodes) {
      if (report.members.includes(node)) continue;
      const said = continued ? old.lacking[node] : undefined;
      lacking[node] =
        said === undefined ? { since: now, until: now } : { since: said.since, until: Math.max(said.until, saidAfter) };
    }
  }
  const [renewed, spoke] = [sample.holder === "agent", sample.holder !== "crm"];
  return {
    ...read,
    changedAt: now,
    begunAt: old.begunAt,
    saidAfter,
    renewed,
    spoke,
    lacking,
    ...(written && { written }),
  };
}

/** Each of two clocks may be off by 0.1 %. */
const CLOCK_RATIO = 1.002;

/** An upper bound on when a renewal was written. Uses the reporter's uptime, since a lagging watch stretches time. */
function writtenBy(beat: LeaseBeat, last: Observation["written"], now: Milliseconds): Milliseconds {
  if (last?.beat.bootId !== beat.bootId) return now;
  return Math.min(now, last.by + Math.ceil((beat.milliseconds - last.beat.milliseconds) * CLOCK_RATIO));
}

/** Trims the observations so that the absence and silence of `node` count only after `from`. */
export function countedFrom(observations: FenceObservations, node: string, from: Milliseconds): FenceObservations {
  const cut = (seen: Observation): Observation => {
    const { since = from, until = from } = seen.lacking[node] ?? {};
    const absence = since < from ? { [node]: { since: Math.min(from, until), until } } : {};
    return { ...seen, begunAt: Math.max(seen.begunAt, from), lacking: { ...seen.lacking, ...absence } };
  };
  return Object.fromEntries(Object.entries(observations).map(([reporter, seen]) => [reporter, cut(seen)]));
}

/** Decides whether the Lease of `input.node` may be taken. The reasons give the proof, or what is missing. */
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
    return { proven: false, reasons: [...missing, ...apart(input.observations, now, parameters)] };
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

/**
 * Each condition returns why it forbids the fence, or nothing. All are checked, so that a person sees everything that
 * is missing.
 */
const CHECKS: readonly Check[] = [
  ({ fencing, node }) =>
    fencing === "Hardware"
      ? `node ${node} is fenced by hardware only; no device has confirmed that it is off`
      : undefined,

  // With an overridden quorum two partitions can both be quorate: reports prove nothing.
  ({ quorumOverride }) =>
    quorumOverride ? "a quorum override is active; only a fence device can prove that the node is off" : undefined,

  ({ observations, node }, now, { leaseDuration }) => {
    const seen = observations[node];
    if (!seen) return `the lease of node ${node} has not been read yet`;
    const unchanged = now - seen.changedAt;
    return unchanged >= leaseDuration
      ? undefined
      : `the lease of node ${node} has been unchanged for ${unchanged} of ${leaseDuration} ms`;
  },
];

const isReportedGone: Check = (input, now, parameters) => {
  const total = totalVotes(input);
  const { votes, longest } = votesWithout(input, now, parameters);
  if (votes * 2 > total) return undefined;
  const heard =
    longest === undefined
      ? "no fresh report lacks it"
      : `the longest uninterrupted report has lasted for ${longest} of ${parameters.fenceDelay} ms`;
  return `agents with ${votes} of ${total} votes have proven node ${input.node} gone, more than half is needed; ${heard}`;
};

/** All votes, of which a majority is needed. */
export function totalVotes({ votes, qdeviceVotes, leastTotal = 0 }: GateInput): number {
  return Math.max(Object.values(votes).reduce((sum, each) => sum + each, 0) + qdeviceVotes, leastTotal);
}

/** Whether hosts with a majority of the votes have received nothing from the node for the silence delay. */
export function isProvenSilent(input: GateInput, now: Milliseconds, parameters: GateParameters): boolean {
  return votesOfSilence(input, now, parameters) * 2 > totalVotes(input);
}

/**
 * Sums the votes of hosts that have received nothing from the node for the silence delay. A host that reaches no
 * majority stops petting within `contactAge + quorumProofAge`, and any two majorities overlap. The QDevice is excluded,
 * because it may be voting for the node.
 */
function votesOfSilence(input: GateInput, now: Milliseconds, parameters: GateParameters): number {
  const { silence } = parameters;
  if (silence === undefined) return 0;
  let sum = 0;
  for (const [reporter, proven] of silentFor(input, now, parameters))
    if (proven >= silence.delay) sum += input.votes[reporter] ?? 0;
  return sum;
}

/** Reporter -> how long its host has provably received nothing from the node. Omits stale and invalid reports. */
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
    // Silence before this observation began is ignored: a quorum override or other timeouts may have applied.
    found.set(reporter, Math.min(report?.silences?.[node] ?? 0, saidAfter - begunAt));
  }
  return found;
}

/**
 * Votes of the agents that have reported the node missing for long enough, and the votes that the QDevice gives them.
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
    // The QDevice gives its votes to one partition. They count once, and only as far as these reports show them.
    device = Math.max(device, Math.min(qdeviceVotes, observations[reporter]?.report?.qdeviceVotes ?? 0));
  }
  // The progress message also includes reports from before the Lease expired.
  const said = [...missingFor(input, now, { ...parameters, leaseDuration: 0 }).values()];
  return { votes: sum + device, longest: said.length === 0 ? undefined : Math.max(...said) };
}

/** Reporter -> how long the node was provably absent from its quorate membership. Omits stale and invalid reports. */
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
function apart(observations: FenceObservations, now: Milliseconds, parameters: GateParameters): string[] {
  const reports = Object.entries(observations)
    .filter(([, seen]) => seen.renewed && now - seen.changedAt <= parameters.reportFreshness)
    .flatMap(([node, { report }]) => (report?.ringId === undefined || report.hasUnnamed ? [] : [{ node, report }]))
    .sort((a, b) => (a.node < b.node ? -1 : 1));
  // Reports that agree with the first of their ring agree with each other. This runs for each node in each round.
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

export interface MembershipView {
  /** A fresh report of a quorate membership exists. */
  readonly quorate: boolean;
  /** Nodes listed in any fresh quorate report. */
  readonly members: ReadonlySet<string>;
  /** Nodes whose agent renews its lease. */
  readonly alive: ReadonlySet<string>;
  /** Node -> when the newest renewal by its agent was seen, if that is fresh. The agent need not hold the Lease. */
  readonly spokeAt: ReadonlyMap<string, Milliseconds>;
  /** The subset of `members` listed in a Lease whose renewal the CRM has observed. */
  readonly confirmed: ReadonlySet<string>;
}

/**
 * The current membership, which determines node states. A node is a member while any fresh quorate report lists it, so
 * conflicting reports move no guest. A fence also requires `fenceGate`.
 */
export function currentMembership(
  observations: FenceObservations,
  now: Milliseconds,
  parameters: GateParameters,
): MembershipView {
  const members = new Set<string>();
  const confirmed = new Set<string>();
  const alive = new Set<string>();
  const spokeAt = new Map<string, Milliseconds>();
  let quorate = false;
  for (const [reporter, seen] of Object.entries(observations)) {
    if (now - seen.changedAt > parameters.reportFreshness) continue;
    if (seen.renewed) alive.add(reporter);
    if (seen.spoke) spokeAt.set(reporter, seen.changedAt);
    if (seen.report?.quorate !== true || !seen.report.members.includes(reporter)) continue;
    quorate = true;
    for (const member of seen.report.members) members.add(member);
    if (seen.spoke) for (const member of seen.report.members) confirmed.add(member);
  }
  return { quorate, members, confirmed, alive, spokeAt };
}
