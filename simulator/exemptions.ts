/**
 * The cases in which a broken rule is no defect of Quorate. Each is limited to the host or guest that its cause
 * affects, and names the section of the manual that documents it. Fix a finding in the product before you widen one.
 */
import { compileRules, type Rule } from "../controllers/ha/step/index.ts";
import { ADOPT_ANNOTATION, GUESTS, HA_RESOURCES, nodeLeaseName } from "../crds/index.ts";
import { LEASES, leaseHolder } from "../kube/index.ts";
import { isAdopted, NAMESPACE } from "./cluster-objects.ts";
import type { Health } from "./disks/health.ts";
import type { Op } from "./scenario.ts";
import type { Stage } from "./stage.ts";

/** The details of a broken rule. They become the fields of its event. */
export type Details = Readonly<Record<string, unknown>>;

export interface Case {
  readonly subject: string;
  readonly details: Details;
  readonly world: Stage;
  readonly health: Health;
  /** The operations so far, without those that still wait for a step. */
  readonly ops: readonly Op[];
}

export interface Exemption {
  readonly rules: RegExp;
  readonly because: string;
  /** A page of the manual, and a heading on it. */
  readonly see: string;
  /** The event keeps the class `violation`, so `quorate simulate` reports it. */
  readonly isHarmful?: true;
  readonly applies: (failure: Case) => boolean;
}

/** The controllers know a host, and its disks, after it has been healthy for this long. */
export const KNOWN_MS = 15_000;

const PROGRESS =
  /^(guest\.(not-running|in-error)|data\.(unused|wrong-report)|late-fence|start\.too-often|leak|progress\.)/;

export const EXEMPTIONS: Readonly<Record<string, Exemption>> = {
  "broken-watchdog": {
    rules: /^(guest|data|sync)\./,
    because: "its host was fenced by timeout, and the watchdog did not fire",
    see: "concepts/fencing.md#assumptions",
    isHarmful: true,
    applies: ({ subject, details, world, ops }) =>
      [...world.guests.nodesOf(subject), String(details.node)].some((node) => hasOutlivedFence(node, world, ops)),
  },
  "false-confirmation": {
    rules: /^guest\.runs-twice/,
    because: "the peer was confirmed to be off, and was only unreachable",
    see: "how-to/second-site.md#unplanned-promotion",
    isHarmful: true,
    applies: ({ details }) => details.isFalselyConfirmed === true,
  },
  "two-histories": {
    rules: /^(data\.(?!last-holder-removed)|sync\.|status\.|loss\.|progress\.)/,
    because: "the guest has two histories, so none is the newest; both must still be kept",
    see: "how-to/second-site.md#when-a-site-returns",
    applies: ({ subject, world }) => world.disks.writers.get(subject)?.hasDiverged === true,
  },
  "holder-unknown": {
    rules: /^data\.not-newest/,
    because: "the host with newer data had only just returned, or the controllers saw its report late",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details: { holder }, health }) =>
      !health.isKnown(String(holder), KNOWN_MS) || health.hasStaleView(KNOWN_MS),
  },
  "status-replaced": {
    rules: /^data\.loss-not-shown/,
    because: "another failover followed, or the status was deleted, before the loss could be recorded",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details }) => details.isReplaced === true,
  },
  "target-pool-failed": {
    rules: /^data\.move-loses/,
    because: "the target's pool failed after it had received the data",
    see: "reference/ha.md#a-pool-fails",
    applies: ({ details: { node }, health }) => !health.hasPool(String(node), KNOWN_MS),
  },
  "other-pool-lost": {
    rules: /^data\.last-holder-removed/,
    because: "the other holder lost its pool between the check and the removal",
    see: "how-to/replication.md#remove-a-job",
    applies: ({ details }) => Number(details.otherLostMsAgo) < KNOWN_MS,
  },
  "transfer-impossible": {
    rules: /^data\.not-sent/,
    because: "the source, the target or the link between them had a fault",
    see: "how-to/replication.md#failed-runs",
    applies: ({ details: { node, target, withinMs }, health }) =>
      !health.canSend(String(node), String(target), Number(withinMs)),
  },
  "not-adopted": {
    rules: new RegExp(`${PROGRESS.source}|^data\\.not-sent`),
    because: "the Cluster or this Guest was deleted, and has not been adopted",
    see: "how-to/disaster-recovery.md#apply-and-adopt",
    applies: (failure) => !isAdopted(failure.world.api) || awaitsAdoption(failure),
  },
  "members-edited": {
    rules: PROGRESS,
    because: "an administrator deleted a ClusterNode or changed its votes, which can block the whole cluster",
    see: "how-to/disaster-recovery.md#objects-were-deleted",
    isHarmful: true,
    applies: ({ ops }) =>
      ops.some((op) => /^(node\.remake|votes\.set|namespace\.delete)/.test(op.op) || deletes(op, "ClusterNode")),
  },
  "count-lost": {
    rules: /^start\.too-often/,
    because: "the status that counts its attempts was deleted or restored",
    see: "how-to/ha.md#start-failures",
    applies: ({ subject, ops }) => ops.some((op) => erasesStatus(op, subject)),
  },
  "restore-unsettled": {
    rules: /^(late-fence|data\.unused|progress\.host-without-agent)/,
    because: "a host has not reported since the restore of etcd",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ health }) => health.isRestoreUnsettled,
  },
  "booted-alone": {
    rules: /^data\.unused/,
    because: "no more than half of the hosts are on and all of them have rebooted, so they cannot rule out a restore",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ world: { nodes, scenario } }) => {
      const joined = [...nodes.values()].filter(({ name }) => scenario.nodes[name]?.joined);
      const on = joined.filter(({ power }) => power);
      return 2 * on.length <= joined.length && on.every(({ boots }) => boots > 1);
    },
  },
  "guest-fails": {
    rules: /^data\.unused/,
    because: "the guest itself fails to start, stop or move",
    see: "how-to/ha.md#start-failures",
    applies: ({ subject, world }) => world.scenario.services[subject]?.failure_model !== undefined,
  },
  "no-eligible-node": {
    rules: /^(guest\.not-running|data\.unused|progress\.(not-running|host-without-agent))/,
    because: "its rules leave it no node as the others are placed",
    see: "how-to/ha.md#rules",
    isHarmful: true,
    applies: ({ subject, world }) => !hasEligibleNode(subject, world),
  },
};

export function erasesStatus(op: Op, guest: string): boolean {
  const isOfGuest = deletes(op, "HAResource", guest) || deletes(op, "Guest", guest);
  return isOfGuest || op.op === "store.restore" || op.op === "namespace.delete";
}

function deletes(op: Op, kind: string, name = op.name): boolean {
  return op.op === "objects.reapply" && (op.kind ?? kind) === kind && (op.name ?? name) === name;
}

function awaitsAdoption({ subject: name, world, ops }: Case): boolean {
  const { annotations } = world.api.peek(GUESTS, { namespace: NAMESPACE, name })?.metadata ?? {};
  return ops.some((op) => deletes(op, "Guest", name)) && annotations?.[ADOPT_ANNOTATION] === undefined;
}

function hasOutlivedFence(node: string, { api, nodes }: Stage, ops: readonly Op[]): boolean {
  const host = nodes.get(node);
  const lease = api.peek(LEASES, { namespace: NAMESPACE, name: nodeLeaseName(node) });
  if (!host?.device.brokeInThisBoot || (lease && leaseHolder(lease) === `${node}/${host.bootId}`)) return false;
  let [isBroken, needsDevice] = [false, false];
  return ops.some((op) => {
    if (op.node === node && op.op === "watchdog.break") isBroken = true;
    if (op.node === node && op.op === "fence.device") needsDevice = op.only === true;
    else if (op.op === "store.restore" || deletes(op, "ClusterNode", node)) needsDevice = false;
    return isBroken && !needsDevice;
  });
}

/** Whether the rules allow a host that has power, with every other guest left where it is. */
function hasEligibleNode(guest: string, { scenario, api, nodes }: Stage): boolean {
  const resources = new Map(api.all(HA_RESOURCES).map((resource) => [resource.metadata.name, resource]));
  const groupOf = new Map(
    [...resources].flatMap(([each, { spec }]) => (spec.groupName ? [[each, spec.groupName]] : [])),
  );
  const { compiled } = compileRules(scenario.rules as readonly Rule[], nodes.size, scenario.groups, groupOf);
  const preference = compiled.preference.get(guest);
  const partners = (compiled.apart.get(guest) ?? []).map((partner) => resources.get(partner)?.status);
  return [...nodes.values()].some(
    ({ name, power }) =>
      power &&
      (preference?.strict !== true || name in preference.nodes) &&
      !partners.some((status) => status?.nodeName === name || status?.targetNodeName === name),
  );
}
