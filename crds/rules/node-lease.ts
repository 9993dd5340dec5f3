/**
 * The parts of a node's Lease, for agents, controllers and the plugin. It is the agent's lock, heartbeat and membership
 * report in one object (docs/internals/design-notes.md).
 */
export function nodeLeaseName(node: string): string {
  return `${PREFIX}${node}`;
}

/** The node to which the Lease of this name belongs. Undefined for other Leases. */
export function nodeOfLease(name: string): string | undefined {
  return name.startsWith(PREFIX) ? name.slice(PREFIX.length) : undefined;
}

/** Whether the holder of a node's Lease is the node's own agent, of any boot. */
export function isAgentOf(node: string, holder: string): boolean {
  return holder.startsWith(`${node}/`);
}

const PREFIX = "quorate-agent-";

/** Holder of a node's Lease that the CRM has taken: the node is fenced. */
export const CRM_HOLDER = "quorate-crm";

/** The membership of the node's corosync: a NodeMembership as JSON, updated with every renewal. */
export const MEMBERSHIP_ANNOTATION = "quorate.dev/membership";

/** The mode of the node's LRM. */
export const MODE_ANNOTATION = "quorate.dev/mode";

/**
 * The guests of this cluster that have a process on the node: `RunningGuests` as JSON, refreshed with every renewal.
 */
export const GUESTS_ANNOTATION = "quorate.dev/guests";

/** `<boot ID>:<uptime in milliseconds>` at the renewal. A decrease within one boot reveals an etcd restore. */
export const BEAT_ANNOTATION = "quorate.dev/beat";

/**
 * `<beat> <guest> <guest> …`: the host stopped all guests for a shutdown, and the listed ones cannot start there. Valid
 * only while <beat> equals `BEAT_ANNOTATION`, so any later renewal that does not repeat it withdraws it.
 */
export const VACATED_ANNOTATION = "quorate.dev/vacated";

/** The guests that cannot start on a host that stopped all guests for a shutdown. Undefined for any other host. */
export function parseVacated(annotations: Readonly<Record<string, string>> = {}): string[] | undefined {
  const [beat, ...guests] = annotations[VACATED_ANNOTATION]?.split(" ") ?? [];
  return beat !== undefined && beat === annotations[BEAT_ANNOTATION] ? guests : undefined;
}

/** When the agent detected an etcd restore, in RFC 3339. While this is set, the agent begins no operation. */
export const STORE_WENT_BACK_ANNOTATION = "quorate.dev/store-went-back";

/** Name of the guest -> RFC 3339 time at which its process was started ("" when that is not known). */
export type RunningGuests = ReadonlyMap<string, string>;

/** @returns undefined without a valid list. Then it is not known what runs on the node. */
export function parseRunningGuests(annotation: string | undefined): RunningGuests | undefined {
  if (annotation === undefined) return undefined;
  const value = parseObject(annotation);
  if (value === undefined || Array.isArray(value)) return undefined;
  const entries = Object.entries(value);
  if (!entries.every((entry): entry is [string, string] => typeof entry[1] === "string")) return undefined;
  return new Map(entries);
}

/** The annotation's text, the same for the same guests in any order. */
export function formatRunningGuests(guests: RunningGuests): string {
  const sorted = [...guests].sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${sorted.map(([name, since]) => `${JSON.stringify(name)}:${JSON.stringify(since)}`).join()}}`;
}

export interface LeaseBeat {
  readonly bootId: string;
  readonly milliseconds: number;
}

/** Parses a Lease's boot ID and uptime. Undefined if malformed or missing, as with older agents. */
export function parseBeat(annotation: string | undefined): LeaseBeat | undefined {
  const [, bootId, milliseconds] = /^([A-Za-z0-9.-]{1,80}):(\d{1,15})$/.exec(annotation ?? "") ?? [];
  return bootId === undefined ? undefined : { bootId, milliseconds: Number(milliseconds) };
}

export function formatBeat({ bootId, milliseconds }: LeaseBeat): string {
  return `${bootId}:${Math.round(milliseconds)}`;
}

/**
 * A fence proof ends with two more reports from each agent. To speed that up, agents renew every `CLOSING_RENEWAL_MS`
 * for `CLOSING_MS`, once the fence delay has passed since the last membership change.
 */
export const CLOSING_MS = 2_000;
export const CLOSING_RENEWAL_MS = 100;

/** The membership report of a node's agent. */
export interface NodeMembership {
  /** Changes with every membership. */
  readonly ringId: string;
  readonly quorate: boolean;
  /** Node ids. */
  readonly members: readonly number[];
  readonly nodeId: number;
  /**
   * Names of the members as corosync's own node list has them, in the order of `members`; absent from an earlier
   * version's agent.
   */
  readonly names?: readonly string[];
  /**
   * How old corosync's answer was when the report was made, in milliseconds; absent from an earlier version's agent.
   */
  readonly ageMilliseconds?: number;
  /** Votes that a quorum device gives to this membership; absent without one. */
  readonly qdeviceVotes?: number;
  /**
   * The host pets its watchdog only if members with enough votes answered pings within this many milliseconds. If
   * absent, it relies only on corosync's quorum.
   */
  readonly contactMilliseconds?: number;
  /** Node -> milliseconds without a ping on any link, when corosync was queried. Short silences are omitted. */
  readonly silences?: Readonly<Record<string, number>>;
  /** Members whose keeper announces that no agent has been active since the host booted. */
  readonly vacant?: readonly string[];
}

/** `"ageMilliseconds":n` of a report. */
const AGE = /,"ageMilliseconds":(\d+)/;
const SILENCES = /,"silences":\{[^{}]*\}/;

/** Removes the age and silences, which change with every renewal, so that membership reports can be compared. */
export function reportWithoutAge(report: string): string {
  return report.replace(AGE, "").replace(SILENCES, "");
}

/** How long each silent peer has been silent, in milliseconds, by the text of a report. */
export function silencesIn(report: string): number[] {
  return SILENCES.test(report) ? Object.values(parseNodeMembership(report)?.silences ?? {}) : [];
}

/** Adds `milliseconds` to the age in a serialized membership report. */
export function reportLater(report: string, milliseconds: number): string {
  return report.replace(
    AGE,
    (_, age: string) => `,"ageMilliseconds":${Number(age) + Math.max(0, Math.round(milliseconds))}`,
  );
}

/** Parses a Lease's membership report. Undefined if it is missing or malformed. */
export function parseNodeMembership(annotation: string | undefined): NodeMembership | undefined {
  const value = annotation === undefined ? undefined : parseObject(annotation);
  if (value === undefined) return undefined;
  const { ringId, quorate, members, nodeId, names, ageMilliseconds, qdeviceVotes, contactMilliseconds, silences } =
    value;
  if (typeof ringId !== "string" || typeof quorate !== "boolean" || !isId(nodeId)) return undefined;
  if (!Array.isArray(members) || !members.every(isId)) return undefined;
  if (names !== undefined && !(isNames(names) && names.length === members.length)) return undefined;
  return {
    ringId: ringId.slice(0, 63),
    quorate,
    members,
    nodeId,
    ...(names === undefined ? {} : { names }),
    ...(isAge(ageMilliseconds) ? { ageMilliseconds } : {}),
    ...(isId(qdeviceVotes) ? { qdeviceVotes } : {}),
    ...(isId(contactMilliseconds) ? { contactMilliseconds } : {}),
    ...(isAges(silences) ? { silences } : {}),
    ...(isNames(value.vacant) ? { vacant: value.vacant } : {}),
  };
}

/** Ids and votes: whole numbers from 1. */
function isId(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value > 0;
}

function isAge(value: unknown): value is number {
  return typeof value === "number" && Number.isFinite(value) && value >= 0;
}

function isAges(value: unknown): value is Readonly<Record<string, number>> {
  return typeof value === "object" && value !== null && Object.values(value).every(isAge);
}

function isNames(names: unknown): names is readonly string[] {
  return Array.isArray(names) && names.every((name) => typeof name === "string");
}

/**
 * The limit of one annotation in UTF-16 units; some thousand guests fit. A single node's report must not keep the CRM
 * from reading the others.
 */
const LONGEST_ANNOTATION = 131_072;

function parseObject(text: string): Record<string, unknown> | undefined {
  if (text.length > LONGEST_ANNOTATION) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}
