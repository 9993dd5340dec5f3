import { QuorateError } from "../../../lib/errors.ts";
import { CommandError, type Host } from "../../host/index.ts";

/**
 * The answer of the host's own corosync about its quorum.
 *
 * - `NotInstalled`: there is no corosync on the host.
 * - `Stopped`: corosync does not run, or has only just been started.
 * - `Unresponsive`: it was asked and did not answer in time (frozen, starved). Nothing may be concluded from silence.
 */
export type Quorum =
  { state: "NotInstalled" | "Stopped" | "Unresponsive"; message: string } | ({ state: "Running" } & QuorumAnswer);

export interface QuorumAnswer {
  nodeId: number;
  /** Corosync's ring id, e.g. `1.9`. It changes whenever a node joins or leaves the ring. */
  ringId: string;
  quorate: boolean;
  /** The current members of the corosync ring, sorted by node id. */
  members: Member[];
  votes: { expected: number; highestExpected: number; total: number; needed: number };
  /** Votequorum flags, e.g. Quorate, 2Node, WaitForAll, Qdevice. */
  flags: string[];
  /** The vote of the quorum device as this node sees it; absent when the cluster has none. */
  qdeviceVotes?: number;
  /** Which hosts answer corosync's pings. Absent if the keeper does not check that, or has never responded. */
  contact?: Contact;
  /** Node ids of the corosync members on which no agent has run since boot. Set only in replies from the keeper. */
  vacant?: number[];
}

/** Whether the other hosts are reachable, judged from the pings on corosync's links. */
export interface Contact {
  /** The keeper trusts corosync's quorum only while a quorum of members has answered a ping within this time. */
  maxAgeMs: number;
  /** Whether the members that answer corosync's pings hold a quorum. Undefined if the keeper did not respond. */
  inTouch?: boolean;
  /** Time since the last corosync ping from each other host. */
  silences: [nodeId: number, milliseconds: number][];
}

export interface Member {
  nodeId: number;
  votes: number;
  /** The member's QDevice flags, e.g. `A,V,NMW`, or `NR` if not registered. Absent without a QDevice. */
  qdevice?: string;
}

/** Exit codes of corosync-quorumtool that carry an answer: 0 is quorate, 2 is not. 1 means corosync is unreachable. */
const ANSWERS = [0, 2];

/** Reads the quorum state with corosync-quorumtool. A timeout yields the state `Unresponsive`. */
export async function readQuorum(host: Host, options: { timeoutMs: number; signal?: AbortSignal }): Promise<Quorum> {
  try {
    // `corosync-quorumtool -i` prints addresses. Without -i, it queries DNS for each node that has no configured name.
    return {
      state: "Running",
      ...parseQuorum((await host.run("corosync-quorumtool", ["-s", "-i"], { ...options, exitCodes: ANSWERS })).stdout),
    };
  } catch (error) {
    return quorumWithoutAnswer(error);
  }
}

function quorumWithoutAnswer(error: unknown): Quorum {
  if (error instanceof CommandError) {
    if (error.reason === "CommandNotFound") return { state: "NotInstalled", message: error.message };
    if (error.reason === "CommandTimeout")
      return { state: "Unresponsive", message: `corosync gave no answer: ${error.message}` };
    if (error.reason === "CommandFailed") return { state: "Stopped", message: `no corosync to ask: ${error.message}` };
  }
  throw error;
}

/**
 * Parses the output of `corosync-quorumtool -s -i`.
 * @throws QuorateError CorosyncOutputUnreadable if it is malformed or truncated
 */
export function parseQuorum(output: string): QuorumAnswer {
  const field = (name: string, pattern: string) => {
    const found = new RegExp(`^${name}:[ \\t]*${pattern}`, "m").exec(output)?.[1];
    if (found === undefined) throw unreadable(name, output);
    return found;
  };
  if (!output.endsWith("\n")) throw unreadable("end", output);
  const { members, qdeviceVotes } = parseMembers(output);
  if (members.length !== Number(field("Nodes", "(\\d+)[ \\t]*$"))) throw unreadable("complete membership", output);
  return {
    nodeId: Number(field("Node ID", "(\\d+)[ \\t]*$")),
    ringId: field("Ring ID", "([0-9a-f]+[./][0-9a-f]+)[ \\t]*$"),
    quorate: field("Quorate", "(Yes|No)[ \\t]*$") === "Yes",
    members,
    votes: {
      expected: Number(field("Expected votes", "(\\d+)")),
      highestExpected: Number(field("Highest expected", "(\\d+)")),
      total: Number(field("Total votes", "(\\d+)")),
      needed: Number(field("Quorum", "(\\d+)")),
    },
    flags: field("Flags", "(.*)$").split(/\s+/).filter(Boolean),
    ...(qdeviceVotes === undefined ? {} : { qdeviceVotes }),
  };
}

/** Parses corosync-quorumtool's membership table: node id, votes, optional QDevice flags, and name. */
function parseMembers(output: string): { members: Member[]; qdeviceVotes: number | undefined } {
  const lines = output.split("\n");
  const header = lines.findIndex((line) => /^\s+Nodeid\s+Votes\s/.test(line));
  if (header === -1) throw unreadable("Membership information", output);
  const hasQdevice = /\sQdevice\s/.test(lines[header] ?? "");
  const members: Member[] = [];
  let qdeviceVotes: number | undefined;
  for (const line of lines.slice(header + 1)) {
    const row = /^\s+(\d+)\s+(\d+)\s+(\S+)/.exec(line);
    if (row === null) continue;
    const [nodeId, votes, third] = [Number(row[1]), Number(row[2]), row[3] ?? ""];
    // corosync-quorumtool lists the QDevice as a member with node id 0.
    if (nodeId === 0) qdeviceVotes = votes;
    else members.push({ nodeId, votes, ...(hasQdevice ? { qdevice: third } : {}) });
  }
  members.sort((a, b) => a.nodeId - b.nodeId);
  return { members, qdeviceVotes };
}

function unreadable(what: string, output: string): QuorateError {
  const shown = output.trim().slice(0, 300);
  return new QuorateError(
    "CorosyncOutputUnreadable",
    `corosync-quorumtool -s: no "${what}" in its answer; is it corosync 3.1 or later? Its output: ${shown}`,
  );
}
