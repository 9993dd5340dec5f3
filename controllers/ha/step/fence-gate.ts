/**
 * Decides whether the CRM may take a node's Lease, and if not, why not yet. All times are measured on the CRM's own
 * monotonic clock, from the moment when the CRM saw a change. Timestamps of others can only shorten a proof.
 * A new CRM begins with empty observations, so both times (L and M) start again.
 *
 * It opens when a fence device confirmed that the node is off, when its agent gave the lease back in order, or when its
 * host has rebooted without an agent. Or when all of these hold:
 *
 * - The node's lease has not changed for L.
 * - Agents with a majority of the votes report a quorate membership without the node. Either they have done so for M
 *   without interruption, counted from their first such report to the one before the newest. Or the links of their
 *   hosts have heard nothing of the node for the silence delay.
 * - No quorum override is active.
 *
 * A host may live by its Lease while it has no quorum, and join the others again at the last moment. So what they say
 * of the time before its last renewal has run out proves nothing.
 */
import type { LeaseBeat } from "../../../crds/index.ts";
import type { FenceVerdict, Milliseconds } from "./types.ts";

/** The Lease of one node as just read: its heartbeat, and its agent's membership report. */
export interface LeaseSample {
  readonly node: string;
  /** Changes with every write, whoever wrote it (holder, renew time, transitions). */
  readonly token: string;
  /**
   * Who holds the Lease. The report in it counts only while the agent holds it: a write of the CRM must not make the
   * last report of a dead node look fresh. `none`: the agent gave it back in order, or the node was fenced. Either way
   * no guest runs there.
   */
  readonly holder: "agent" | "crm" | "none";
  /**
   * The agent says that guests under HA run there. It may say so in a Lease that nobody holds, while it waits to
   * acquire that Lease again.
   */
  readonly runsGuests?: boolean;
  /** The membership report that the agent wrote with its last renewal. Undefined: none. */
  readonly report?: MembershipReport;
  readonly beat?: LeaseBeat | undefined;
}

export interface MembershipReport {
  /** Changes with every membership. So nobody can have come and gone between two reports with the same ring. */
  readonly ringId?: string;
  readonly quorate: boolean;
  /** Names of the members, as this node's corosync says. */
  readonly members: readonly string[];
  /**
   * The ring has further members whose names nobody knows. Any node may be one of them, so this report proves no node
   * gone.
   */
  readonly hasUnnamed?: boolean;
  /**
   * How old corosync's answer was when the report was written; 0 when absent. The report describes the moment of that
   * answer.
   */
  readonly ageMilliseconds?: Milliseconds;
  /** Votes that a QDevice gives this partition. */
  readonly qdeviceVotes?: number;
  /**
   * The host's watchdog is petted only while members with enough votes answer pings that are at most this old. Absent:
   * without such a rule.
   */
  readonly contactMilliseconds?: Milliseconds;
  /** Node -> how long nothing was heard of it on any link, up to corosync's answer. */
  readonly silences?: Readonly<Record<string, Milliseconds>>;
  /** Members whose keeper announces that no agent has worked in their present boot. */
  readonly vacant?: readonly string[];
}

interface Observation {
  readonly token: string;
  readonly readAt: Milliseconds;
  readonly released: boolean;
  /** When this token was first seen. */
  readonly changedAt: Milliseconds;
  /** Since when this CRM has been looking at the Lease, without a gap of its own. */
  readonly begunAt: Milliseconds;
  /** The newest report describes a moment after this. Absent: no report was seen before it. */
  readonly saidAfter?: Milliseconds;
  /** The newest beat, and the latest moment at which it can have been written. */
  readonly written?: { readonly beat: LeaseBeat; readonly by: Milliseconds };
  /** The token has changed since this CRM began to look: its agent is alive, its report is no leftover. */
  readonly renewed: boolean;
  /** As `renewed`, but also when the agent does not hold the Lease. */
  readonly spoke: boolean;
  readonly report?: MembershipReport;
  /**
   * For each node that is missing in this agent's reports: since when all of them were quorate, without a gap and
   * without the node.
   */
  readonly lacking: Readonly<Record<string, Absence>>;
}

interface Absence {
  /** When the first such report was seen. */
  readonly since: Milliseconds;
  /**
   * Up to this moment the absence is proven. It is the time when the second newest report was seen, less the age of
   * corosync's answer in the newest one. The newest report was written after the second newest, however long each took
   * to arrive, and it describes the moment of its answer. Nothing is proven for the time after that. An old answer that
   * is repeated proves nothing more.
   */
  readonly until: Milliseconds;
}

export type FenceObservations = Readonly<Record<string, Observation>>;

export interface GateParameters {
  /** M. */
  readonly fenceDelay: Milliseconds;
  /** L. */
  readonly leaseDuration: Milliseconds;
  /** When a reporter is silent for longer than this, its proof starts again. */
  readonly reportFreshness: Milliseconds;
  /** Absent: silence proves nothing. */
  readonly silence?: {
    /** So long a majority must have heard nothing of the node. */
    readonly delay: Milliseconds;
    /**
     * D, which the delay covers. A host that may go on petting for longer without contact is not proven off by silence.
     */
    readonly contactAge: Milliseconds;
  };
}

/** In the place of a device: a person has looked. */
export const BY_HAND = "ByHand";

/** In the place of a device: see `GateInput.rebooted`. */
export const REBOOTED = "Rebooted";

export interface GateInput {
  readonly observations: FenceObservations;
  readonly node: string;
  /** Votes of every node in the configuration, present or not. A node that is in no configuration has none. */
  readonly votes: Readonly<Record<string, number>>;
  /** Published votes of the QDevice; 0 without one. What reports claim beyond them proves nothing. */
  readonly qdeviceVotes: number;
  /**
   * The least total of votes (with those of the QDevice) of which a majority is needed, even if `votes` and
   * `qdeviceVotes` add up to less.
   */
  readonly leastTotal?: number;
  readonly quorumOverride: boolean;
  /** `Hardware`: only a fence device can prove that the node is off. `Both`: the first proof counts. */
  readonly fencing: "Watchdog" | "Hardware" | "Both";
  /**
   * Fence devices (their names) or a person said that the host is off, and the node's Lease has not changed since
   * before that.
   */
  readonly hardwareConfirmed?: { readonly device: string };
  /** The node is proven vacant (`isProvenVacant`), and its agent has had time to start. */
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
  // The CRM did not look for a while and knows nothing of that time. So the observation begins again.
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

/** A watch that falls behind spreads reports over more time than they cover. The reporter's uptime exposes that. */
function writtenBy(beat: LeaseBeat, last: Observation["written"], now: Milliseconds): Milliseconds {
  if (last?.beat.bootId !== beat.bootId) return now;
  return Math.min(now, last.by + Math.ceil((beat.milliseconds - last.beat.milliseconds) * CLOCK_RATIO));
}

/** The observations for a question about `node`, without its absence and silence before `from`. */
export function countedFrom(observations: FenceObservations, node: string, from: Milliseconds): FenceObservations {
  const cut = (seen: Observation): Observation => {
    const { since = from, until = from } = seen.lacking[node] ?? {};
    const absence = since < from ? { [node]: { since: Math.min(from, until), until } } : {};
    return { ...seen, begunAt: Math.max(seen.begunAt, from), lacking: { ...seen.lacking, ...absence } };
  };
  return Object.fromEntries(Object.entries(observations).map(([reporter, seen]) => [reporter, cut(seen)]));
}

/** @returns whether the lease of `input.node` may be taken now, with each reason why not yet (or what proved it). */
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

/** Hosts with a majority of the votes have heard nothing of the node for long enough. Else the memberships decide. */
export function isProvenSilent(input: GateInput, now: Milliseconds, parameters: GateParameters): boolean {
  return votesOfSilence(input, now, parameters) * 2 > totalVotes(input);
}

/**
 * Votes of the agents whose hosts have heard nothing of the node for long enough. A host without contact to a majority
 * pets for at most D + F, and any two majorities have a node in common. Votes of a QDevice do not count here: the
 * device may be for the node.
 */
function votesOfSilence(input: GateInput, now: Milliseconds, parameters: GateParameters): number {
  const { silence } = parameters;
  if (silence === undefined) return 0;
  let sum = 0;
  for (const [reporter, proven] of silentFor(input, now, parameters))
    if (proven >= silence.delay) sum += input.votes[reporter] ?? 0;
  return sum;
}

/**
 * Reporter -> for how long its host has certainly heard nothing of the node. Reporters whose word does not count are
 * left out.
 */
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
    // What was before this observation began may have been under a quorum override, or other time-outs.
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
  // People also want to see the words that do not count yet.
  const said = [...missingFor(input, now, { ...parameters, leaseDuration: 0 }).values()];
  return { votes: sum + device, longest: said.length === 0 ? undefined : Math.max(...said) };
}

/**
 * Reporter -> for how long the node was certainly missing in its quorate memberships. Reporters whose word does not
 * count are left out.
 */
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
 * Finds reports of one ring with different members. Corosync does not work as it should then, and a person has to look
 * at it. This alone does not forbid a fence: each report still counts for what it says about the node.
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
  /** Members by the quorate reports that are fresh. */
  readonly members: ReadonlySet<string>;
  /** Nodes whose agent renews its lease. */
  readonly alive: ReadonlySet<string>;
  /** Node -> when the newest renewal by its agent was seen, if that is fresh. The agent need not hold the Lease. */
  readonly spokeAt: ReadonlyMap<string, Milliseconds>;
  /** The members by those reports that were seen to be renewed. */
  readonly confirmed: ReadonlySet<string>;
}

/**
 * Who is there now, by the fresh reports. Used for the states of nodes. A node is a member while any fresh quorate
 * report names it, so that nothing moves while there is a doubt. A fence also needs the gate.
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
