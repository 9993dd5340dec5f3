/**
 * The cases in which a violated invariant is a documented limit and not a bug. Each covers only the affected host or
 * guest, and names its section of the manual. Try to fix the product before widening one.
 */

import { CRM_HOLDER, GUESTS, HA_RESOURCES, REPLICATION_JOBS } from "../crds/index.ts";
import { NAMESPACES } from "../lib/kube/index.ts";
import { isAdopted, NAMESPACE } from "./cluster-objects.ts";
import { eligibleNodes } from "./eligible-nodes.ts";
import {
  awaitsAdoption,
  awaitsReset,
  awaitsStartup,
  type Case,
  deletes,
  erasesStatus,
  GRACE_MS,
  hadNoWitness,
  hasOtherProof,
  hasOutlivedFence,
  hasStartedSinceFence,
  interruptedFailover,
  isAmbiguous,
  isDuringStart,
  isLinkTooSlow,
  isPartlyRestored,
  isSlowerTarget,
  isUnguarded,
  KNOWN_MS,
  lacksReturnedVolume,
  missedShutdown,
  waitsInStartOrder,
  wasFenced,
  wasRemovedDuringPromotion,
  wasReportedAfterFence,
  wasWrittenUntilReset,
} from "./exemption-causes.ts";
import { START_MS } from "./host/guest-units.ts";
import type { Op } from "./scenario.ts";

export interface Exemption {
  readonly rules: RegExp;
  readonly because: string;
  /** The section of the manual that documents the excused violation as a known limit, as `page#heading`. */
  readonly see: string;
  /** Set if this documented limit harms a guest. `quorate simulate` then still reports the violation. */
  readonly isHarmful?: true;
  readonly applies: (failure: Case) => boolean;
}

/** The time allowed for copies and statuses to catch up after a guest's split brain has been resolved. */
const REJOINED_MS = 60_000;

const PROGRESS =
  /^(guest\.(not-running|in-error)|data\.(unused|wrong-report)|late-fence|start\.too-often|leak|progress\.)/;

export const EXEMPTIONS: Readonly<Record<string, Exemption>> = {
  "fault-within-deadline": {
    rules: /^(data\.(unused|wrong-report|held-back)|status\.|late-fence|loss\.|progress\.)/,
    because: "a host, a link or the controllers had a fault, and the deadline counts from its end",
    see: "concepts/fencing.md#how-it-works",
    applies: ({ details }) => details.hadFault === true,
  },
  "fencing-suspended": {
    rules: /^(late-fence|progress\.host-without-agent)/,
    because: "HA is disarmed, quorum is overridden, or the timings are unsafe",
    see: "internals/fencing-protocol.md#the-controllers",
    applies: ({ details }) => details.isSuspended === true,
  },
  "lost-with-override": {
    rules: /^data\.unused/,
    because: "its host was lost before it could report the end of a quorum override, so no timeout proves it off",
    see: "concepts/fencing.md#how-it-works",
    applies: (failure) => failure.health.overridden.has(String(failure.details.unfenced)) && !hasOtherProof(failure),
  },
  "votes-lowered": {
    rules: /^(late-fence|data\.unused)/,
    because: "a lost host has missed a change of corosync.conf, and the others are no majority of the earlier votes",
    see: "concepts/fencing.md#how-it-works",
    applies: (failure) => {
      const { details, world } = failure;
      const awaitsFence = details.guests !== undefined || (details.unfenced !== undefined && !hasOtherProof(failure));
      return awaitsFence && world.corosync.lacksFormerMajority(world.names.filter((name) => world.isMember(name)));
    },
  },
  disarmed: {
    rules: /^data\.unused/,
    because: "the guest is under HA, and the Cluster has a disarm that does not wait for its failover",
    see: "how-to/maintenance.md#work-on-the-cluster-network",
    applies: ({ details }) => details.isDisarmed === true,
  },
  "locked-by-hand": {
    rules: /^data\.unused/,
    because: "the Guest has the lock that a user set, which blocks its start",
    see: "reference/locks.md#lock-a-guest-by-hand",
    applies: ({ details }) => details.isLocked === true,
  },
  "device-required": {
    rules: /^late-fence/,
    because: "only its fence device may fence this host",
    see: "concepts/fencing.md#fence-devices",
    applies: ({ details }) => details.needsDevice === true,
  },
  "device-failed": {
    rules: /^data\.unused/,
    because: "only its fence device may fence the guest's host, and that device does not work",
    see: "concepts/fencing.md#fence-devices",
    applies: (failure) => failure.health.needsDevice(String(failure.details.unfenced)) && !hasOtherProof(failure),
  },
  "isolated-running": {
    rules: /^late-fence/,
    because:
      "the isolated host renews its Lease, and keeps its guests by policy, with their only data, or after a failed reset",
    see: "concepts/fencing.md#isolated-hosts",
    applies: ({ details }) => details.keepsGuests === true,
  },
  "isolated-stopping": {
    rules: /^late-fence/,
    because:
      "the isolated host is within its time limit to reconnect, to shut down, or to stop its guests and send their last writes",
    see: "concepts/fencing.md#isolated-hosts",
    applies: ({ details }) => details.isStopping === true,
  },
  "isolated-at-restore": {
    rules: /^reset\.needless/,
    because: "the host has no quorum, and its restored Lease may hide a fence",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ details }) => details.hadRestoredLease === true,
  },
  "shutdown-missed": {
    rules: /^fence\.without-cause/,
    because: "this host lost quorum in a cluster shutdown, while its agent was down",
    see: "reference/migration.md#cluster-shutdowns",
    applies: missedShutdown,
  },
  unguarded: {
    rules: /^(late-fence|data\.unused|progress\.host-without-agent)/,
    because: "its host was lost before the agent could confirm the guest under an armed watchdog",
    see: "concepts/fencing.md#how-it-works",
    applies: isUnguarded,
  },
  "written-until-reset": {
    rules: /^data\.(too-old|loss-not-shown)/,
    because: "the age of data is measured at the loss of the host, and the guest can write until the host is reset",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: (failure) => wasWrittenUntilReset(failure, 0),
  },
  "written-without-reset": {
    rules: /^data\.(too-old|loss-not-shown)/,
    because: "the watchdog of its lost host did not fire, so the guest wrote until that host was powered off",
    see: "concepts/fencing.md#assumptions",
    isHarmful: true,
    applies: (failure) => wasWrittenUntilReset(failure, Number(failure.details.overdueMs)),
  },
  "no-usable-data": {
    rules: /^guest\.(not-running|in-error)/,
    because: "no healthy host has data that the guest may start from without consent",
    see: "how-to/ha.md#limit-data-loss",
    applies: ({ details }) => details.lacksData === true,
  },
  "broken-watchdog": {
    rules: /^(guest|data|sync)\./,
    because: "its host was fenced by timeout, and the watchdog did not fire",
    see: "concepts/fencing.md#assumptions",
    isHarmful: true,
    applies: (failure) => {
      const { subject, details, world } = failure;
      const hosts = [...world.guests.nodesOf(subject), String(details.node)];
      return hosts.some((node) => hasOutlivedFence(node, failure) && !hasStartedSinceFence(node, failure));
    },
  },
  "error-after-failed-reset": {
    rules: /^(guest\.(in-error|not-running)|data\.unused)/,
    because: "it still ran on a fenced host whose watchdog did not fire, and that host's report put it into Error",
    see: "concepts/fencing.md#assumptions",
    applies: wasReportedAfterFence,
  },
  "reset-failed": {
    rules: /^data\.unused/,
    because: "its host's watchdog did not fire, so the host starts nothing, and cannot be fenced until it reboots",
    see: "troubleshooting.md#the-watchdog-is-not-armed",
    applies: awaitsReset,
  },
  "witness-not-reset": {
    rules: /^data\.unused/,
    because: "the proof that its host is off needs the vote of a fenced host whose watchdog did not fire",
    see: "concepts/fencing.md#assumptions",
    applies: (failure) => {
      const { details, world } = failure;
      const members = world.names.filter((name) => world.isMember(name));
      const witnesses = members.filter((name) => !(hasOutlivedFence(name, failure) && wasFenced(name, world)));
      const areTooFew = world.corosync.isMajority(members, members) && !world.corosync.isMajority(witnesses, members);
      return details.unfenced !== undefined && areTooFew && !hasOtherProof(failure);
    },
  },
  "false-confirmation": {
    rules: /^guest\.runs-twice/,
    because: "the peer was confirmed to be off, and was only unreachable",
    see: "how-to/second-site.md#unplanned-promotion",
    isHarmful: true,
    applies: ({ details }) => details.isFalselyConfirmed === true,
  },
  "demotion-fails": {
    rules: /^guest\.not-running/,
    because: "it runs at its primary, and also at the former one, where its process cannot be ended",
    see: "how-to/second-site.md#when-a-site-returns",
    isHarmful: true,
    applies: ({ subject, details: { node, state }, world: { guests, nodes } }) => {
      const [former = "", ...more] = guests.nodesOf(subject).filter((name) => name !== node);
      const isUp = state === "Started" && guests.runsOn(subject, String(node));
      return isUp && more.length === 0 && !nodes.has(former) && guests.hasFailedToStop(subject, former);
    },
  },
  "two-histories": {
    rules: /^(data\.(?!last-holder-removed|wrong-disks)|sync\.|status\.|loss\.|progress\.)/,
    because: "the guest has two histories, so none is the newest; both must still be kept",
    see: "how-to/second-site.md#when-a-site-returns",
    applies: ({ subject, world }) =>
      world.time.now - (world.disks.writers.get(subject)?.divergedAt ?? -Infinity) < REJOINED_MS,
  },
  "lost-in-failover": {
    rules: /^data\.promotion-loses/,
    because: "a failover had chosen these data and reported the loss, but not started the guest",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details }) => details.wasFailover === true,
  },
  "holder-unknown": {
    rules: /^data\.not-newest/,
    because: "the host with newer data had only just returned, or the controllers saw its report late",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details: { holder }, health }) =>
      !health.isKnown(String(holder), KNOWN_MS) || health.hasStaleView(KNOWN_MS),
  },
  "failover-interrupted": {
    rules: /^data\.not-newest/,
    because: "a failover had begun to start it from these data, and its host went down before the first write",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: (failure) => {
      const [failover, holder] = [interruptedFailover(failure), String(failure.details.holder)];
      return failover?.node === holder && !failure.health.isKnown(holder, failure.world.time.now - failover.t * 1000);
    },
  },
  "paused-since-failover": {
    rules: /^sync\.pause-loses/,
    because: "a failover had launched it from these data before Pause applied, and was interrupted",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details }) => details.predatesPause === true,
  },
  "status-replaced": {
    rules: /^data\.loss-not-shown/,
    because: "another failover followed, or the status was deleted, before the loss could be recorded",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ details: { isReplaced, recoveredAt }, health: { restoredTo, restoredAt } }) =>
      isReplaced === true || (recoveredAt as number[]).some((t) => restoredTo < t * 1000 && t * 1000 < restoredAt),
  },
  "only-witness-off": {
    rules: /^data\.(too-old|loss-not-shown)/,
    because: "an etcd restore erased the run, and a user confirmed that every host that could know of it is off",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: hadNoWitness,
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
  "recovery-point-lost": {
    rules: /^data\.last-holder-removed/,
    because: "a user's restore replaced these writes, and their recovery point was lost with its pool",
    see: "reference/ha.md#recovery-points",
    applies: ({ details }) => details.wasReplaced === true,
  },
  "write-unflushed": {
    rules: /^data\.(last-holder-removed|not-newest)/,
    because: "only one write is gone, which the guest had not flushed when its synchronous target lost power",
    see: "how-to/synchronous-replication.md#what-a-failure-loses",
    applies: ({ details }) => details.isUnflushed === true,
  },
  "transfer-impossible": {
    rules: /^data\.not-sent/,
    because: "the source, the target or the link between them was down",
    see: "how-to/replication.md#failed-runs",
    applies: ({ details: { node, target, withinMs }, health }) =>
      !health.canSend(String(node), String(target), Number(withinMs)),
  },
  "link-too-slow": {
    rules: /^data\.not-sent/,
    because: "a slow link held the final sync up until its time limit, or until another target had the last writes",
    see: "internals/design-notes.md#final-sync",
    applies: isLinkTooSlow,
  },
  "slower-target": {
    rules: /^data\.not-sent/,
    because: "another target has the last writes, and the host's shutdown ended the slower transfer to this one",
    see: "internals/design-notes.md#final-sync",
    applies: isSlowerTarget,
  },
  "newest-clones": {
    rules: /^leak/,
    because: "the sealed clones are the newest data of their copy, and stay until a run replaces them",
    see: "internals/sync-protocol.md#after-a-session",
    applies: ({ subject, details: { node }, world: { api, clock, disks } }) => {
      const guest = disks.writers.get(subject.replace("synchronous clones of ", ""));
      const { id, isComplete, state, disks: cloned = [] } = disks.sync.clones.get(`${guest?.name}@${node}`) ?? {};
      const areNewest = cloned.some(({ ref }) => {
        // A storage move leaves a copy without a job on its former storage.
        const copy = disks.at(String(node)).find(ref) ?? disks.pool(String(node), ref.storage).find(ref);
        return copy?.snapshots.at(-1)?.stamp?.sessionId === id;
      });
      const isOverdue = api
        .all(REPLICATION_JOBS)
        .filter(({ spec, status }) => spec.guestName === guest?.name && status?.targetNodeName === node)
        .some(({ status }) => status?.failCount || Date.parse(status?.nextSyncTime ?? "") < clock.wallMs() - GRACE_MS);
      return isComplete === true && state === "Closed" && areNewest && !isOverdue;
    },
  },
  "guest-erased": {
    rules: /^leak/,
    because: "an etcd restore erased the Guest, and the disks of a lost Guest are kept",
    see: "how-to/guests.md#delete",
    applies: ({ subject, health }) => health.erasedVmids.has(Number(/^vm-(\d+)-\S+$/.exec(subject)?.[1])),
  },
  "not-adopted": {
    rules: new RegExp(`${PROGRESS.source}|^data\\.not-sent|^status\\.snapshot-gone`),
    because: "the Cluster or this Guest was deleted, and has not been adopted",
    see: "how-to/disaster-recovery.md#apply-and-adopt",
    applies: (failure) => !isAdopted(failure.world.api) || awaitsAdoption(failure),
  },
  "ambiguous-guest": {
    rules: /^(data\.unused|guest\.not-running|progress\.not-running)/,
    because: "this Guest was recreated, and the disks of its last run are on no healthy host",
    see: "reference/recovery.md#an-ambiguous-guest",
    applies: isAmbiguous,
  },
  "peer-not-adopted": {
    rules: /^progress\./,
    because: "it needs an answer from the other site, whose Cluster was deleted and has not been adopted",
    see: "how-to/disaster-recovery.md#apply-and-adopt",
    applies: ({ details }) => details.lacksPeer === true,
  },
  "promoted-disks-lost": {
    rules: /^progress\.(not-running|copy-behind)/,
    because: "an etcd restore erased the peer's promotion and its disks are lost, so a user must choose a site's data",
    see: "reference/mirrors.md#promotion",
    applies: ({ details }) => details.awaitsChoice === true,
  },
  "target-diverged": {
    rules: /^loss\.(job|promoted)-delayed/,
    because: "the target has unrelated disks from a promotion that an etcd restore erased, and they need consent to go",
    see: "how-to/replication.md#failed-runs",
    applies: ({ details }) => details.isErased === true,
  },
  "base-lost": {
    rules: /^loss\.mirror-delayed/,
    because: "a lost pool or an unplanned promotion left the receiver without a common snapshot, so it needs consent",
    see: "how-to/replication.md#failed-runs",
    applies: ({ details }) => details.lacksBase === true,
  },
  "namespace-deleted": {
    rules: PROGRESS,
    because: "the cluster's namespace is being deleted",
    see: "how-to/disaster-recovery.md#objects-were-deleted",
    applies: ({ world }) => world.api.peek(NAMESPACES, { name: NAMESPACE })?.metadata.deletionTimestamp !== undefined,
  },
  "count-lost": {
    rules: /^start\.too-often/,
    because: "the status that counts its attempts was deleted or restored since its last start",
    see: "how-to/ha.md#start-failures",
    applies: ({ subject, opsSinceStart }) => opsSinceStart.some((op) => erasesStatus(op, subject)),
  },
  "restore-unsettled": {
    rules: /^(late-fence|data\.unused|progress\.host-without-agent)/,
    because: "since the restore of etcd, a host has not reported, or the wait for an absent node has not ended",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ health }) => health.isRestoreUnsettled,
  },
  "stopped-during-restore": {
    rules: /^data\.not-sent/,
    because: "its host shut down while the restored Guest or job still named another node as the source",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ subject: name, details: { node, target }, health, world: { api } }) => {
      const { nodeName, lastNodeName } = api.peek(GUESTS, { namespace: NAMESPACE, name })?.status ?? {};
      const job = api
        .all(REPLICATION_JOBS)
        .find(({ spec, status }) => spec.guestName === name && status?.targetNodeName === target);
      const isSource = [nodeName, lastNodeName, job?.status?.sourceNodeName].every((one) => one === node);
      return !isSource && health.isRestoreUnsettled && health.reportsRestore(String(node));
    },
  },
  "restored-during-start": {
    rules: /^guest\.started-without-lease/,
    because: "a restore of etcd replaced the Lease while the guest's process was starting",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: (failure) => failure.details.holder !== CRM_HOLDER && isDuringStart(failure.health.restoredAt, failure),
  },
  "lease-deleted-during-start": {
    rules: /^guest\.started-without-lease/,
    because: "a user's deletion removed the Lease while the guest's process was starting",
    see: "how-to/disaster-recovery.md#objects-were-deleted",
    applies: (failure) => {
      const { details, ops } = failure;
      const removesLease = (op: Op) =>
        op.op === "namespace.delete" || deletes(op, "Cluster") || deletes(op, "ClusterNode", details.node);
      return isDuringStart(Number(details.deletedAt), failure) && ops.some(removesLease);
    },
  },
  "deleted-during-start": {
    rules: /^data\.(too-old|loss-not-shown)/,
    because: "its HAResource had no age limit, and was deleted while the failover's process was starting",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ subject: name, world: { recorder, scenario } }) => {
      const [begun, dropped, started] = ["start.begin", "service.drop", "data.start"].map((wanted) =>
        recorder.events.findLast(({ kind, subject }) => kind === wanted && subject === name),
      );
      if (!begun || !started || begun.at !== started.node || dropped?.reason !== "deleted") return false;
      const earlierMs = Math.round((started.t - dropped.t) * 1000);
      const wasStarting = begun.t < dropped.t && earlierMs >= 0 && earlierMs <= START_MS;
      return wasStarting && scenario.services[name]?.max_data_age === undefined;
    },
  },
  "move-erased": {
    rules: /^data\.copy-unusable/,
    because: "a restore of etcd set the guest back to a volume's former storage, and has not settled",
    see: "internals/fencing-protocol.md#the-ledger",
    applies: ({ details, world, health }) =>
      details.hasOtherStorage === true && (health.restoredAt === world.time.now || details.isAsRestored === true),
  },
  "volume-returned": {
    rules: /^data\.unused/,
    because: "an etcd restore put a removed volume back into its spec, and its last host does not have that disk",
    see: "internals/volumes.md#removing-a-volume",
    applies: lacksReturnedVolume,
  },
  "removed-during-promotion": {
    rules: /^data\.wrong-disks/,
    because: "a user removed the volume from the promoted Guest before the promotion had ended",
    see: "internals/volumes.md#removing-a-volume",
    applies: wasRemovedDuringPromotion,
  },
  "volume-erased": {
    rules: /^data\.wrong-disks/,
    because: "an etcd restore erased the only Guest that listed the volume; its disk is kept",
    see: "reference/recovery.md#after-an-etcd-restore",
    applies: ({ details }) => details.areErased === true,
  },
  "blank-volume-replaced": {
    rules: /^data\.copy-unusable/,
    because: "the former host's disk of a new volume was never written or replicated, and a first copy replaces it",
    see: "internals/volumes.md#adding-a-volume-to-a-running-machine",
    applies: ({ details }) => details.lacksOnlyBlank === true && details.hasOtherStorage === false,
  },
  "mirror-erased": {
    rules: /^(data\.unused|progress\.host-without-agent)/,
    because: "a restore of etcd erased the guest's mirror, so it may run at the other site",
    see: "reference/mirrors.md#a-lost-guestmirror",
    applies: ({ subject, health }) => health.erasedMirrors.has(subject),
  },
  "booted-alone": {
    rules: /^data\.unused/,
    because: "no more than half of the hosts are on and all of them have rebooted, so they cannot rule out a restore",
    see: "how-to/disaster-recovery.md#etcd-was-restored",
    applies: ({ world: { nodes, scenario }, health }) => {
      const joined = [...nodes.values()].filter(({ name }) => scenario.nodes[name]?.joined);
      const on = joined.filter(({ power }) => power);
      const areAlone = 2 * on.length <= joined.length && on.every(({ boots }) => boots > 1);
      return areAlone && on.some(({ name }) => health.lacksWitnesses(name));
    },
  },
  "awaits-startup": {
    rules: /^data\.unused/,
    because: "its host needs the ledger of a host that waits for another to return from a cluster shutdown",
    see: "reference/migration.md#cluster-shutdowns",
    applies: awaitsStartup,
  },
  "partly-restored": {
    rules: /^data\.unused/,
    because: "a pool fault has interrupted an in-place Restore between two disks, and no other has succeeded",
    see: "reference/backups.md#restores",
    applies: isPartlyRestored,
  },
  "guest-fails": {
    rules: /^data\.unused/,
    because:
      "the guest itself has failed to start or stop and has not started since, or panics have used up its retries",
    see: "how-to/ha.md#start-failures",
    applies: ({ subject: name, world: { api, guests } }) => {
      const { spec, status } = api.peek(HA_RESOURCES, { namespace: NAMESPACE, name }) ?? {};
      const tried = status?.attempts?.triedNodeNames ?? [];
      const isSpent = status?.state === "Error" && tried.length > (spec?.maxRelocations ?? 0);
      return guests.failing.has(name) || (isSpent && tried.some((node) => guests.hasPanicked(name, node)));
    },
  },
  "keeper-awaited": {
    rules: /^data\.unused/,
    because: "its start has failed on a host whose keeper does not answer, after a wait of 45 s for that keeper",
    see: "troubleshooting.md#the-watchdog-is-not-armed",
    applies: ({ subject: name, details: { lateMs, since }, world: { nodes, recorder } }) =>
      Number(lateMs) < 45_000 &&
      recorder.events.some(({ kind, subject, at, t }) => {
        const host = nodes.get(String(at));
        return (
          kind === "start.fail" && subject === name && t * 1000 > Number(since) && host?.power && !host.keeper.isWell
        );
      }),
  },
  "manual-start-failed": {
    rules: /^progress\.not-running/,
    because: "its last requested start has failed, and the run strategy Manual has no retries",
    see: "reference/guests.md#run-strategies",
    applies: ({ details }) => details.hasFailedStart === true,
  },
  "start-order": {
    rules: /^data\.unused/,
    because: "its host has booted, and waits two minutes for each guest with an earlier start order that does not run",
    see: "reference/guests.md#run-strategies",
    applies: waitsInStartOrder,
  },
  "target-awaited": {
    rules: /^data\.unused/,
    because: "its synchronous target is up without a usable copy, and gets two minutes to report one",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    applies: ({ subject: name, details: { state, lateMs }, world: { api, disks, nodes, recorder, time }, health }) => {
      const target = api.peek(GUESTS, { namespace: NAMESPACE, name })?.status?.synchronous?.targetNodeName ?? "";
      const recovered = recorder.events.findLast(({ kind, subject }) => kind === "service.recover" && subject === name);
      const isStarting = time.now - (recovered?.t ?? -Infinity) * 1000 < KNOWN_MS;
      if ((state !== "Recovery" && !isStarting) || !nodes.get(target)?.power || Number(lateMs) >= GRACE_MS)
        return false;
      return health.hasPool(target, 0) && !disks.at(target).startable(disks.writers.get(name)?.volumes ?? []);
    },
  },
  "pinned-to-lost-disks": {
    rules: /^(data\.unused|(guest|progress)\.not-running)/,
    because: "the only running host that its rules allow ran it last, has lost the disks, and accepts no copy",
    see: "reference/ha.md#which-data-a-guest-starts-from",
    isHarmful: true,
    applies: ({ subject: name, details, world, ops }) => {
      const last = world.api.peek(GUESTS, { namespace: NAMESPACE, name })?.status?.lastNodeName ?? "";
      const allowed = eligibleNodes(name, world, true);
      const isPinned = allowed.length === 1 && allowed[0]?.name === last;
      const wasEmptied = ops.some(({ op, node, empty }) => op === "pool.mend" && node === last && empty === true);
      if (details.state !== "Recovery" || !isPinned || !wasEmptied) return false;
      return world.disks.writers.get(name)?.volumes.some((id) => !world.disks.at(last).find(id)) === true;
    },
  },
  "no-eligible-node": {
    rules: /^(guest\.not-running|data\.unused|progress\.(not-running|host-without-agent))/,
    because: "its rules, or node maintenance in a failover, leave it no node, or only its own, which has no agent",
    see: "how-to/ha.md#rules",
    isHarmful: true,
    applies: ({ subject, details, world }) =>
      eligibleNodes(subject, world)
        .filter((host) => details.state !== "Recovery" || !host.isInMaintenance(world.api))
        .every(({ name, agentRuns }) => name === details.node && !agentRuns),
  },
};
