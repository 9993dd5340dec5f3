/** The problems of `kubectl quorate status`, grouped, the worst first, each with what to do. */
import type { ProblemReport } from "../../reports.ts";
import type { Problem, Tone } from "../model.ts";
import { byNumber, type Scene } from "./scene.ts";

/** The title, the remedy, and the words of a command that tells more; `{}` is the object's name. */
type Advice = readonly [tone: Tone, title: string, remedy: string, words?: string];

const NODES = "quorate nodes";
const WHY = "quorate why {}";

/** By kind and reason or type of the condition, or by kind alone. The order is that of the page. */
const ADVICE: Readonly<Record<string, Advice>> = {
  "Cluster Quorate": [
    "bad",
    "No quorum",
    "Nothing starts or moves without a majority. Bring hosts back, or repair the cluster network.",
    NODES,
  ],
  "HAResource Error": ["bad", "HA gave up", "Repair the cause, then clear the error as the message says.", WHY],
  "ClusterNode Member": [
    "bad",
    "Host is not a member",
    "Check its power and its cluster network. Its guests under HA are recovered once it is fenced.",
    NODES,
  ],
  "ClusterNode AgentReady": [
    "bad",
    "Agent is silent",
    "Check that the agent's pod or unit runs, and read its log. Until then, commands for this host wait.",
    NODES,
  ],
  "ClusterNode StoragesAvailable": ["bad", "Storage has failed", "Import or repair the pool, or make room in it."],
  Guest: ["bad", "Guest is not ready", "Follow the message. The guest's page says what it waits for.", WHY],
  "GuestMirror Diverged": [
    "bad",
    "Promoted at the other site",
    "The guest is stopped here. What it wrote since its last run is kept as a recovery point.",
    "quorate recovery-points",
  ],
  "GuestMirror BothPrimary": [
    "bad",
    "Both sites are primary",
    "The guest may run twice. Follow the message.",
    "quorate mirror",
  ],
  "GuestMirror WaitsForPeer": [
    "bad",
    "Guest waits for the other site",
    "It may have been promoted there. Repair the link, or ask there and confirm that it was not.",
    "quorate mirror confirm-primary {}",
  ],
  BackupStore: [
    "bad",
    "Backup store fails",
    "Check its address, its Secret and its free room. No backup reaches it until then.",
  ],
  "Cluster QuorumOverridden": [
    "warn",
    "Quorum is overridden",
    "Keep the lost hosts off, and remove spec.quorumOverride when a majority is back.",
  ],
  "HAResource Fresh": [
    "warn",
    "No copy to fail over to",
    "If its host is lost now, it stays down. Replicate it to a host that may take it.",
    WHY,
  ],
  HAResource: [
    "warn",
    "HA is not done",
    "This passes when the start, move or recovery ends. If it lasts, see what it waits for.",
    WHY,
  ],
  "ClusterNode LinksHealthy": [
    "warn",
    "Link is down",
    "Check the cables, switches and firewalls on that link. Corosync uses it again by itself.",
    NODES,
  ],
  "ClusterNode FencingWorks": [
    "warn",
    "Fence device fails",
    "Check its address and password, and that its fence agent is installed on every host.",
  ],
  "Cluster QDeviceConnected": [
    "warn",
    "Outside vote is missing",
    "Check that the QDevice server runs, and that each host reaches it.",
    NODES,
  ],
  "Cluster ConfigInSync": [
    "warn",
    "Configuration is rolling out",
    "If this lasts, check the host that the rollout waits for.",
    "quorate status",
  ],
  "Cluster ToleratesHostLoss": [
    "warn",
    "Too little memory for a failover",
    "Add memory or a host, or make guests smaller.",
  ],
  ReplicationJob: [
    "warn",
    "Copy is behind",
    "A failover would lose more than planned. Repair what its log names, then run it now.",
    "quorate replication log {}",
  ],
  ClusterPeer: [
    "warn",
    "Other site is not reached",
    "Mirrors wait. Check its hosts, the link, TCP port 8474, and that each site trusts the other.",
    "quorate peer",
  ],
  "GuestMirror Stale": [
    "warn",
    "Mirror is behind",
    "An unplanned promotion would lose more than planned. Repair what the message names.",
    "quorate mirror",
  ],
  GuestMirror: [
    "warn",
    "Mirror is not ready",
    "This passes when a promotion ends. If it lasts, follow the message.",
    "quorate mirror",
  ],
  BackupPolicy: [
    "warn",
    "Scheduled backup fails",
    "Repair what the failed backups name, then back up again.",
    "quorate backup list",
  ],
  FailoverTest: [
    "warn",
    "Drill has not passed",
    "The guest may not come up from its copy or backup. Repair the cause, then run the drill again.",
    "quorate drill {}",
  ],
  "BackupStore GuestsCovered": [
    "warn",
    "Guests are in no backup policy",
    "Nothing backs them up by schedule.",
    "get backuppolicies",
  ],
  "Cluster TopologySound": [
    "warn",
    "Weak spot in the cluster",
    "The cluster works. Add the link, host or outside vote that the message asks for.",
  ],
  "ClusterNode Accelerated": [
    "warn",
    "Machines are not accelerated",
    "Machines need QEMU and KVM to run at full speed. Services are not affected.",
  ],
};
const ORDER = Object.keys(ADVICE);
const MOST_OBJECTS = 3;

export function problemsOf(scene: Scene, only: (problem: ProblemReport) => boolean = () => true): Problem[] {
  const found = scene.status.problems.filter(only);
  const groups = [...Map.groupBy(found.filter(isCause(found)), keyOf)];
  const rank = (key: string) => (ORDER.includes(key) ? ORDER.indexOf(key) : ORDER.indexOf("HAResource"));
  return groups.sort(([a], [b]) => rank(a) - rank(b)).map(([key, problems]) => problemOf(scene, key, problems));
}

/** A host that is gone has a silent agent, and unknown links. And the summaries of the Cluster and of HA repeat what others say. */
function isCause(all: readonly ProblemReport[]): (problem: ProblemReport) => boolean {
  const namesOf = (test: (problem: ProblemReport) => boolean) => new Set(all.filter(test).map(({ name }) => name));
  const gone = namesOf(({ kind, type }) => kind === "ClusterNode" && type === "Member");
  const unready = namesOf(({ kind }) => kind === "Guest");
  const hasHostProblem = all.some(({ kind }) => kind === "ClusterNode");
  return ({ kind, name, type }) => {
    if (kind === "ClusterNode") return !gone.has(name) || (type !== "AgentReady" && type !== "LinksHealthy");
    if (type !== "Ready") return true;
    return kind === "Cluster" ? !hasHostProblem : kind !== "HAResource" || !unready.has(name);
  };
}

function keyOf({ kind, type, reason }: ProblemReport): string {
  if (kind === "GuestMirror" && `${kind} ${reason}` in ADVICE) return `${kind} ${reason}`;
  return `${kind} ${type}` in ADVICE || !(kind in ADVICE) ? `${kind} ${type}` : kind;
}

function problemOf(scene: Scene, key: string, problems: readonly ProblemReport[]): Problem {
  const { kind = "", reason = "" } = problems[0] ?? {};
  const general: Advice = [
    "warn",
    `${kind}: ${reason}`,
    "Follow the message. The object's conditions and events say more.",
  ];
  const [tone, title, remedy, words = `describe ${kind.toLowerCase()}.quorate.dev {}`] = ADVICE[key] ?? general;
  const byObject = [...Map.groupBy(problems, ({ name }) => name)].sort(([a], [b]) => byNumber(a, b));
  const objects = byObject.slice(0, MOST_OBJECTS).map(([name, its]) => ({
    name,
    path: pathOf(scene, kind, name),
    message: [...new Set(its.map((each) => each.message || each.reason))].join("; "),
  }));
  const command = scene.kubectl(words.replace("{}", objects[0]?.name ?? ""));
  return { title, tone, objects, more: byObject.length - objects.length, remedy, command };
}

function pathOf({ status }: Scene, kind: string, name: string): string | undefined {
  if (kind === "ClusterNode") return `hosts/${name}`;
  if (kind === "Guest" || kind === "HAResource") return `guests/${name}`;
  if (kind === "GuestMirror") return status.guests.some((guest) => guest.name === name) ? `guests/${name}` : "guests";
  const job = kind === "ReplicationJob" ? status.replicationJobs.find((each) => each.name === name) : undefined;
  return job && `guests/${job.guestName}`;
}
