import type { NodeMembership } from "../../../crds/index.ts";
import type { Contact, Quorum } from "./quorum.ts";

export interface ReportFacts {
  /** This host's corosync node id, as a fallback for when corosync does not report it. */
  readonly nodeId: number;
  /** The node list of this host's corosync. */
  readonly nodeNames?: readonly { readonly nodeId: number; readonly name: string }[] | undefined;
  /** The time since corosync was queried for its members. */
  readonly ageMilliseconds?: number;
}

/** Another host is reported as silent only after this long without a corosync ping. Shorter gaps are normal. */
const SHORTEST_SILENCE_MS = 3_000;

/**
 * Builds the corosync membership that this node publishes in its Lease; it is empty if corosync did not answer. Members
 * are named as well as numbered, because a removed node may have had the same corosync node id.
 */
export function membershipReport(quorum: Quorum | undefined, facts: ReportFacts): NodeMembership {
  if (quorum?.state !== "Running") return { ringId: "", quorate: false, members: [], nodeId: facts.nodeId };
  const { qdeviceVotes = 0 } = quorum;
  const members = quorum.members.map((member) => member.nodeId);
  const { nodeNames = [], ageMilliseconds: age } = facts;
  const nameOf = (id: number) => nodeNames.find(({ nodeId }) => nodeId === id)?.name;
  const names = members.map(nameOf);
  const absent = nodeNames.flatMap(({ nodeId, name }) => (members.includes(nodeId) ? [] : name));
  return {
    ringId: quorum.ringId,
    quorate: quorum.quorate,
    members,
    nodeId: quorum.nodeId,
    ...(names.every((name) => name !== undefined) ? { names } : {}),
    ...(absent.length > 0 && { absent }),
    ...(age === undefined ? {} : { ageMilliseconds: Math.max(0, Math.round(age)) }),
    ...(qdeviceVotes === 0 ? {} : { qdeviceVotes }),
    ...(quorum.vacant && { vacant: quorum.vacant.flatMap((id) => nameOf(id) ?? []).sort() }),
    ...(quorum.contact === undefined ? {} : contactReport(quorum.contact, nameOf)),
  };
}

/** Counts the corosync members that answer pings. A silent host can be fenced while it is still a member. */
export function answeringMembers(quorum: Quorum | undefined): number {
  if (quorum?.state !== "Running") return 0;
  const silences = new Map(quorum.contact?.silences);
  return quorum.members.filter(({ nodeId }) => (silences.get(nodeId) ?? 0) < SHORTEST_SILENCE_MS).length;
}

function contactReport(
  { maxAgeMs, silences }: Contact,
  nameOf: (nodeId: number) => string | undefined,
): Pick<NodeMembership, "contactMilliseconds" | "silences"> {
  const long = silences.flatMap(([nodeId, ms]): [string, number][] => {
    const name = nameOf(nodeId);
    return name === undefined || ms < SHORTEST_SILENCE_MS ? [] : [[name, Math.floor(ms)]];
  });
  return { contactMilliseconds: maxAgeMs, ...(long.length === 0 ? {} : { silences: Object.fromEntries(long) }) };
}
