import {
  bytesOf,
  GUEST_MIRRORS,
  type Guest,
  type GuestMirror,
  type GuestMirrorStatus,
  type MirrorRun,
  nodeOfDisk,
  pastMs,
  syncInForce,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { objectCounter, rfc3339, TaskRunner } from "../../lib/kube/index.ts";
import { RecentMap } from "../../lib/recent-map.ts";
import {
  FREEZES_FROM_SECONDS,
  ProgressReporter,
  type ReplicationRequest,
  type ReplicationSuccess,
  type ReplicationTarget,
  replicate,
  retentionOf,
} from "../replication/jobs/index.ts";
import { patchStatus } from "../runtime/index.ts";
import { ownerId } from "../storage/drivers/index.ts";
import type { MirrorParts } from "./parts.ts";
import { failureOf } from "./status.ts";
import { mirroredVolumes } from "./volumes.ts";

/** How often a mirror run silently retries a failure that `isSettingUp` explains. */
const QUIET_RETRIES = 4;
/** The longest time that a planned promotion waits for the final snapshot to reach a synchronous target. */
const LOCAL_SYNC_WITHIN_MS = 3_000;
const LOCAL_SYNC_POLL_MS = 50;
/** How long a completed run overrides the cached GuestMirror. */
const CACHE_LAG_MS = 30_000;

/** Text to find and replace in replication errors, so that their advice fits a Mirror instead of a ReplicationJob. */
const REMEDY = ["name the target in spec.setAsideOnNodeName", "set spec.setAside of the Mirror"] as const;

const runs = objectCounter("quorate_mirror_runs_total", "Runs that send a guest from this node to a peer.", [
  "namespace",
  "guest",
  "outcome",
  "reason",
]);
const sentBytes = objectCounter(
  "quorate_mirror_sent_bytes_total",
  "Bytes that good runs have sent from this node to a peer.",
  ["namespace", "guest"],
);

export interface SenderOptions {
  readonly target: (mirror: GuestMirror) => ReplicationTarget;
  /** Returns the number of connections to the mirror's peer. When it changes, a failed mirror run retries at once. */
  readonly news: (mirror: GuestMirror) => unknown;
  readonly onEnd: () => void;
  /** Called when a run shows that this node's entry in `status.nodes` is outdated. */
  readonly onChanged: (vmid: number) => void;
}

/** A successful mirror run, remembered so that it is not repeated while the cached GuestMirror lags behind. */
interface CompletedRun {
  readonly uid: string | undefined;
  readonly sent: MirrorRun;
  /** When the mirror run began, on the monotonic clock. */
  readonly beganMs: number;
  /** When it was written to the GuestMirror, on the same clock. */
  readonly recordedMs: number;
  readonly nextSyncTime: string | undefined;
}

/** Replicates this node's mirrored guests to their peers: on schedule, on request, or for a planned promotion. */
export class Sender {
  readonly #parts: MirrorParts;
  readonly #options: SenderOptions;
  readonly #tasks: TaskRunner;
  readonly #done = new Map<string, CompletedRun>();
  /** By guest: the GuestMirror when its mirror run began. */
  readonly #begunWith = new RecentMap<string, GuestMirror>();
  /**
   * The guests that need an unscheduled mirror run because they were stopped or restored, each with the time of the
   * request (monotonic ms). Only a run that began at or after that time satisfies the request.
   */
  readonly #last = new Map<string, number>();

  constructor(parts: MirrorParts, options: SenderOptions) {
    this.#parts = parts;
    this.#options = options;
    this.#tasks = new TaskRunner({ name: "mirror-runs", clock: parts.clock, onEnd: options.onEnd });
  }

  /** Starts the mirror runs that are due, and cancels obsolete ones, as after a change of epoch or receiving node. */
  reconcile(): void {
    const ours = this.#parts.mirrors().flatMap((mirror) => {
      const guest = this.#parts.guestOf(mirror);
      return guest !== undefined && this.#isSource(mirror, guest) ? { mirror, guest, name: mirror.metadata.name } : [];
    });
    const current = new Map(ours.map(({ name, mirror }) => [name, mirror]));
    void this.#tasks.cancelAll((name) => isObsolete(this.#begunWith.get(name), current.get(name)));
    for (const name of this.#done.keys()) if (!current.has(name)) this.#done.delete(name);
    for (const name of this.#last.keys()) if (!current.has(name)) this.#last.delete(name);
    const since = ({ mirror }: (typeof ours)[number]) => Date.parse(mirror.status?.sent?.dataTime ?? "") || Infinity;
    for (const { mirror, guest } of ours.sort((a, b) => since(a) - since(b) || 0)) this.#startIfDue(mirror, guest);
  }

  #startIfDue(mirror: GuestMirror, guest: Guest): void {
    const { locks, slots } = this.#parts;
    const [{ name }, why] = [mirror.metadata, this.#why(mirror)];
    if (why === undefined) return;
    const { phase, sent, peer, settings } = mirror.status ?? {};
    // The last mirror run before a planned promotion or a host shutdown ignores the limit on parallel transfers.
    const isUrgent = phase === "Sending" || (this.#parts.shutdown.requested && this.awaitsFinalSync(name));
    const kind = isUrgent ? "Final" : sent === undefined ? "Full" : "Incremental";
    const target = `ClusterPeer/${mirror.spec.peerName}`;
    const peerState = [peer?.role, peer?.phase, peer?.epoch, peer?.nodeName, peer?.refusal, this.#options.news(mirror)];
    const fingerprint = JSON.stringify([runKeyOf(mirror), why, settings, peerState, this.#done.get(name)?.beganMs]);
    if (!slots.isFree(kind, target) || !this.#tasks.isDue(name, fingerprint)) return;
    if (!this.#last.has(name) && this.#parts.isHeld(name)) return;
    if (kind === "Full" && locks.isHeld(name, "MigrationMemory")) return;
    const lock = locks.tryAcquire(name, { operation: "Mirror" });
    if (lock === undefined) return;
    const slot = slots.tryTake(kind, target);
    this.#begunWith.set(name, mirror);
    this.#tasks.start(name, fingerprint, (signal, failures) =>
      this.#run(mirror, guest, why, { signal: AbortSignal.any([signal, lock.signal]), failures })
        .finally(lock.release)
        .finally(slot?.release),
    );
  }

  /** Requests an unscheduled mirror run after the guest was stopped or restored. */
  requestFinalSync(guest: string): void {
    const { phase, settings } = this.#parts.mirror(guest)?.status ?? {};
    if (phase === "Active" && settings?.suspend === false) this.#last.set(guest, this.#parts.clock.elapsedMs());
  }

  /**
   * Whether to wait for a stopped guest's final mirror run. False if the mirror is failing, or never completed a run.
   */
  awaitsFinalSync(guest: string): boolean {
    const { sent, transfer } = this.#parts.mirror(guest)?.status ?? {};
    return this.#last.has(guest) && sent !== undefined && transfer?.state !== "Failed";
  }

  close(): Promise<void> {
    return this.#tasks.cancelAll();
  }

  /** Whether this node sends the guest's volumes to the peer. The guest must be bound here, and have last run here. */
  #isSource({ metadata, status }: GuestMirror, guest: Guest): boolean {
    const { node } = this.#parts;
    const { nodeName, lastNodeName, volumes = [], vmid } = guest.status ?? {};
    const isHere = nodeName === node && lastNodeName === node && volumes.length > 0 && vmid === status?.vmid;
    const sends = status?.role === "Primary" && status.phase !== "Promoting" && status.settings !== undefined;
    return isHere && sends && metadata.deletionTimestamp === undefined;
  }

  #why(mirror: GuestMirror): RunTrigger | undefined {
    const { phase, epoch = 0, handover, settings, mirrorName } = mirror.status ?? {};
    const sent = this.#completed(mirror, CACHE_LAG_MS)?.sent ?? mirror.status?.sent;
    if (phase === "Sending") return handover !== undefined && sent?.handover !== handover ? "Handover" : undefined;
    if (phase !== "Active" || settings === undefined || mirrorName === undefined) return undefined;
    if (settings.runNow !== undefined && settings.runNow !== sent?.runNow) return "Asked";
    if (settings.suspend) return undefined;
    if (sent?.epoch !== epoch) return "Schedule";
    return this.#last.has(mirror.metadata.name) ? "Asked" : this.#dueByTime(mirror, sent);
  }

  #dueByTime(mirror: GuestMirror, sent: MirrorRun): RunTrigger | undefined {
    const { clock } = this.#parts;
    const { settings, nextSyncTime } = mirror.status ?? {};
    if (settings?.intervalSeconds !== undefined) {
      const { beganMs = -Infinity } = this.#completed(mirror) ?? {};
      return clock.elapsedMs() - beganMs >= settings.intervalSeconds * 1000 ? "Interval" : undefined;
    }
    const nextMs = Date.parse(nextSyncTime ?? "");
    // The schedule advances only once the status has a run, so the memory of one that the status has lost expires.
    const recent = this.#completed(mirror, CACHE_LAG_MS);
    const isUsed = recent?.nextSyncTime === nextSyncTime || pastMs(clock.wallMs(), sent.dataTime) >= nextMs;
    return nextMs <= clock.wallMs() && !isUsed ? "Schedule" : undefined;
  }

  /** This agent's last run of the mirror, if that was recorded less than `withinMs` ago. */
  #completed({ metadata }: GuestMirror, withinMs = Infinity): CompletedRun | undefined {
    const done = this.#done.get(metadata.name);
    const isRecent = done !== undefined && this.#parts.clock.elapsedMs() - done.recordedMs < withinMs;
    return isRecent && done.uid === metadata.uid ? done : undefined;
  }

  async #run(
    mirror: GuestMirror,
    guest: Guest,
    why: RunTrigger,
    how: { signal: AbortSignal; failures: number },
  ): Promise<void> {
    const { host, clock, log, storages, replication, namespace } = this.#parts;
    const { name } = mirror.metadata;
    const [beganMs, startTime] = [clock.elapsedMs(), rfc3339(clock.wallMs())];
    const display = new ProgressReporter(clock, false, (progress) =>
      this.#write(mirror, {
        transfer: {
          ...NO_TRANSFER,
          state: "Running",
          startTime,
          bytes: progress?.bytes ?? null,
          total: progress?.total ?? null,
        },
      }),
    );
    const source = replication.source(guest);
    const requireAtRest = async () => {
      if (why !== "Handover" || (await source.isAtRest())) return;
      throw new QuorateError("NotStopped", `guest "${name}" has a process, so this is not its last run`);
    };
    const record = async (success: ReplicationSuccess) => {
      // After a failover to such a node, the mirror could continue only by replacing the standby's copy.
      for (const node of success.nodesWithoutBase ?? []) replication.requestRun(guest, node);
      if (why === "Handover" && syncInForce(guest)) await this.#awaitJobs(name, how.signal);
      await Promise.all([display.end(), requireAtRest()]);
      await this.#record(mirror, why, success, beganMs);
    };
    try {
      await requireAtRest();
      const parts = { ...source, host, clock, record, target: this.#options.target(mirror) };
      const result = await replicate(
        this.#requestOf(mirror, guest, why),
        { ...parts, storage: (storage) => storages.of(storage), onProgress: (progress) => display.sent(progress) },
        how.signal,
      );
      if (result.outcome === "Failed") throw new QuorateError(result, result.message.replaceAll(...REMEDY));
      runs.inc({ namespace, guest: name, outcome: "Succeeded", reason: "" });
      sentBytes.inc({ namespace, guest: name }, result.bytes);
      log[result.bytes > 0 ? "info" : "debug"]({ guest: name, run: result.log, bytes: result.bytes }, "mirrored");
    } catch (error) {
      await display.end();
      const failure = failureOf(error);
      if (how.signal.aborted || (isSettingUp(mirror, failure.reason) && how.failures < QUIET_RETRIES)) {
        if (display.wasShown) await this.#write(mirror, { transfer: null });
        throw error;
      }
      runs.inc({ namespace, guest: name, outcome: "Failed", reason: failure.reason });
      log.warn({ guest: name, reason: failure.reason }, failure.message);
      if (failure.reason === "DataMissing") this.#options.onChanged(mirror.status?.vmid ?? 0);
      await this.#write(mirror, { transfer: { ...NO_TRANSFER, state: "Failed", startTime, ...failure } });
      throw error;
    }
  }

  /** The handover aborts the guest's jobs. Without its final snapshot, a synchronous copy becomes a recovery point. */
  async #awaitJobs(guest: string, signal: AbortSignal): Promise<void> {
    const { clock, locks } = this.#parts;
    const endMs = clock.elapsedMs() + LOCAL_SYNC_WITHIN_MS;
    while (locks.isHeld(guest, "Replication") && clock.elapsedMs() < endMs)
      await clock.sleep(LOCAL_SYNC_POLL_MS, signal);
  }

  #requestOf(mirror: GuestMirror, guest: Guest, why: RunTrigger): ReplicationRequest {
    const { node, replication } = this.#parts;
    const { vmid = 0, epoch = 0, settings, sent } = mirror.status ?? {};
    const target = `peer "${mirror.spec.peerName}"`;
    const { bandwidth, intervalSeconds = Infinity, setAside } = settings ?? {};
    // Skip volumes without a disk. A newly added volume may not get its disk until the guest's next start.
    const hasDisk = (volume: string) => guest.status?.volumes?.some(({ name }) => name === volume) === true;
    return {
      job: ownerId(vmid, "mirror"),
      mirror: { epoch },
      lastSent: sent?.snapshotName,
      source: node,
      target,
      ...replication.retentionScope(vmid),
      volumes: mirroredVolumes(mirror).filter(({ volume }) => hasDisk(volume) && nodeOfDisk(guest, volume) === node),
      ...(bandwidth !== undefined && why !== "Handover" && { bytesPerSecond: bytesOf(bandwidth) }),
      ...(settings && { retention: retentionOf({ spec: settings }) }),
      settings: {
        existingSnapshots: "Skip",
        emptySnapshotsOfOthers: "Keep",
        ...(setAside && { setAsideOnNodeName: target }),
      },
      skipsUnchanged: why === "Interval",
      skipsFreeze: intervalSeconds < FREEZES_FROM_SECONDS,
    };
  }

  async #record(mirror: GuestMirror, why: RunTrigger, success: ReplicationSuccess, beganMs: number): Promise<void> {
    const { metadata, status: { epoch = 0, vmid = 0, handover, settings, nextSyncTime, sent: before } = {} } = mirror;
    const sent: MirrorRun = {
      epoch,
      snapshotName: success.snapshot,
      dataTime: rfc3339(success.createdAt * 1000),
      bytes: success.bytes,
      full: success.volumes.some(({ kind }) => kind === "full"),
      milliseconds: Math.round(success.durationSeconds * 1000),
      ...(why === "Handover" && handover !== undefined && { handover }),
      ...(settings?.runNow !== undefined && { runNow: settings.runNow }),
    };
    await this.#write(mirror, { sent: { handover: null, runNow: null, ...sent }, transfer: null });
    const isUsed =
      Date.parse(nextSyncTime ?? "") <= Date.parse(sent.dataTime) || (why === "Schedule" && before?.epoch === epoch);
    this.#done.set(metadata.name, {
      uid: metadata.uid,
      sent,
      beganMs,
      recordedMs: this.#parts.clock.elapsedMs(),
      nextSyncTime: isUsed ? nextSyncTime : undefined,
    });
    if ((this.#last.get(metadata.name) ?? Infinity) <= beganMs) this.#last.delete(metadata.name);
    if (before?.epoch !== epoch) this.#options.onChanged(vmid);
  }

  #write(mirror: GuestMirror, status: Partial<Record<keyof GuestMirrorStatus, unknown>>): Promise<void> {
    return patchStatus(this.#parts, GUEST_MIRRORS, mirror, status);
  }
}

type RunTrigger = "Handover" | "Asked" | "Schedule" | "Interval";

/** Clears the fields of `GuestMirror.status.transfer` explicitly, because a merge patch keeps omitted ones. */
const NO_TRANSFER = { bytes: null, total: null, reason: null, message: null };

/** The standby needs time to accept a new guest or epoch, and newly paired agents connect one by one. */
function isSettingUp({ status }: GuestMirror, reason: string): boolean {
  return reason === "TargetNotReady" || (reason === "NetworkUnreachable" && status?.sent === undefined);
}

/**
 * Whether a run must be cancelled. That includes a run with a volume that has since been removed: the standby may have
 * no definition that lists the volume, and would promote the run without it.
 */
function isObsolete(begun: GuestMirror | undefined, current: GuestMirror | undefined): boolean {
  if (begun === undefined || current === undefined || runKeyOf(begun) !== runKeyOf(current)) return true;
  const remaining = current.status?.volumes?.map(({ name }) => name) ?? [];
  return begun.status?.volumes?.some(({ name }) => !remaining.includes(name)) === true;
}

/** Serializes the GuestMirror fields that a mirror run depends on. */
function runKeyOf({ metadata, status }: GuestMirror): string {
  return JSON.stringify([
    metadata.uid,
    status?.epoch,
    status?.peer?.nodeName,
    status?.phase === "Sending" && status.handover,
  ]);
}
