/** Records when each node's Lease changed and what it reported, on the CRM's own clock. The fence gate judges these. */

import type { LeaseBeat } from "../../../crds/index.ts";
import type { Milliseconds } from "./types.ts";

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
      const previous = continued ? old.lacking[node] : undefined;
      lacking[node] =
        previous === undefined
          ? { since: now, until: now }
          : { since: previous.since, until: Math.max(previous.until, saidAfter) };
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
