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

/**
 * `<boot id>:<milliseconds since that boot>` of the renewal. It only grows within one boot. So if the value in the
 * Lease becomes smaller, the store went back in time.
 */
export const BEAT_ANNOTATION = "quorate.dev/beat";

/**
 * `<beat> <guest> <guest> …`: all guests of this host have ended for a shutdown, and the named ones cannot start there.
 * A later write of any agent has another beat, and so withdraws that unless it repeats it.
 */
export const VACATED_ANNOTATION = "quorate.dev/vacated";

/** The guests that cannot start on a vacated host. Undefined: it is not vacated. */
export function parseVacated(annotations: Readonly<Record<string, string>> = {}): string[] | undefined {
  const [beat, ...guests] = annotations[VACATED_ANNOTATION]?.split(" ") ?? [];
  return beat !== undefined && beat === annotations[BEAT_ANNOTATION] ? guests : undefined;
}

/**
 * When this agent noticed that the store went back (RFC 3339). Since then it begins nothing. Absent: it has noticed
 * nothing.
 */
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

/** @returns undefined for one that an earlier version wrote, or that makes no sense. */
export function parseBeat(annotation: string | undefined): LeaseBeat | undefined {
  const [, bootId, milliseconds] = /^([A-Za-z0-9.-]{1,80}):(\d{1,15})$/.exec(annotation ?? "") ?? [];
  return bootId === undefined ? undefined : { bootId, milliseconds: Number(milliseconds) };
}

export function formatBeat({ bootId, milliseconds }: LeaseBeat): string {
  return `${bootId}:${Math.round(milliseconds)}`;
}

/**
 * The proof that a node is gone needs two more reports of each reporter at its end. To save time, agents then renew
 * their Leases more often. They begin when the fence delay since the last change of the membership is over. They do so
 * for `CLOSING_MS`, every `CLOSING_RENEWAL_MS`.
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
   * The host's watchdog is petted only while members with enough votes answer pings that are at most this old, in
   * milliseconds. Absent: it is petted by corosync's word alone.
   */
  readonly contactMilliseconds?: number;
  /**
   * Node -> for how long no ping of it came over any link, in milliseconds up to corosync's answer. Short ones are left
   * out.
   */
  readonly silences?: Readonly<Record<string, number>>;
  /** Members whose keeper announces that no agent has worked in their present boot. */
  readonly vacant?: readonly string[];
}

/** `"ageMilliseconds":n` of a report. */
const AGE = /,"ageMilliseconds":(\d+)/;
const SILENCES = /,"silences":\{[^{}]*\}/;

/** The text of a report without its age and the lengths of silences. They change with each renewal and are no news. */
export function reportWithoutAge(report: string): string {
  return report.replace(AGE, "").replace(SILENCES, "");
}

/** How long each silent peer has been silent, in milliseconds, by the text of a report. */
export function silencesIn(report: string): number[] {
  return SILENCES.test(report) ? Object.values(parseNodeMembership(report)?.silences ?? {}) : [];
}

/** The report as it is some milliseconds later. */
export function reportLater(report: string, milliseconds: number): string {
  return report.replace(
    AGE,
    (_, age: string) => `,"ageMilliseconds":${Number(age) + Math.max(0, Math.round(milliseconds))}`,
  );
}

/** The report in a Lease's annotation; undefined when there is none that makes sense. */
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
