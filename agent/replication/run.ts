import { rfc3339 } from "../../kube/index.ts";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import { takeSet } from "../snapshots/index.ts";
import {
  type GuestVolume,
  inspectVolumes,
  isOwnerId,
  isUserId,
  jobVmid,
  nextStamp,
  type Others,
  type Stamp,
  type StorageDriver,
  snapshotName,
  type VolumeRef,
  type VolumeState,
  volumeName,
} from "../storage/index.ts";
import { hasAddedVolume, isAddedAfterBase } from "./added-volumes.ts";
import {
  type ConflictReason,
  epochOn,
  newestCompleteSet,
  planVolume,
  type Retention,
  type VolumePlan,
} from "./planner.ts";
import type { ReplicationParts, ReplicationRequest, ReplicationResult, ReplicationSuccess } from "./request.ts";
import { RunLog } from "./run-log.ts";
import { SourceTurns } from "./source-turns.ts";
import { confirmUnchanged } from "./unchanged.ts";
import { VolumeRun } from "./volume-run.ts";

/**
 * One run of a job, on the node that owns the guest. The caller makes sure of that, and that the job has no other run. Steps: quiesce the guest,
 * snapshot all volumes, resume the guest, send each volume, check, record, and only then remove the old base.
 *
 * A run may be killed at any point. Between runs, only the storages remember anything. The next run looks at both sides and continues from their
 * newest common snapshot.
 */
export async function replicate(
  request: ReplicationRequest,
  parts: ReplicationParts,
  signal?: AbortSignal,
): Promise<ReplicationResult> {
  const log = new RunLog(parts.clock ?? systemClock);
  const run = () => new Run(request, parts, log, signal).execute();
  // Slow snapshots get more time with each try.
  const again = (error: unknown) => {
    const { reason, message } = classify(error);
    if (reason !== "SnapshotsTooSlow") throw error;
    log.add(message);
    return run();
  };
  try {
    const success = await parts.target.session(() => run().catch(again).catch(again), signal);
    return { outcome: "Succeeded", ...success, log: log.lines };
  } catch (error) {
    const cause: unknown = signal?.reason;
    const isNamed = cause instanceof QuorateError && cause.reason === "Aborted";
    const aborted = isNamed ? cause : new QuorateError("Aborted", `job ${request.job}: the run was aborted`);
    const { reason, class: errorClass, message } = signal?.aborted === true ? aborted : classify(error);
    log.add(`failed: ${reason}: ${message}`);
    return { outcome: "Failed", reason, class: errorClass, message, log: log.lines };
  }
}

function missingOn(copies: readonly VolumeState[], disks: readonly VolumeState[]): Pick<ReplicationSuccess, "missing"> {
  const missing = disks.flatMap(({ versions }, i) =>
    versions.filter(({ job, id }) => isUserId(job) && !copies[i]?.versions.some((there) => there.id === id)),
  );
  return missing.length === 0 ? {} : { missing: [...new Set(missing.map(({ name }) => name))] };
}

const IN_THE_WAY: readonly ConflictReason[] = [
  "NameTaken",
  "NoCommonBase",
  "Diverged",
  "TargetNewer",
  "TargetModified",
];

class Run {
  readonly #turns: SourceTurns;
  #consistency: ReplicationSuccess["consistency"];
  readonly #request: ReplicationRequest;
  readonly #parts: ReplicationParts;
  readonly #log: RunLog;
  readonly #signal: AbortSignal | undefined;
  readonly #clock: Clock;
  readonly #others: Others;
  readonly #retention: Retention;
  /** The same object for a storage throughout the run: volumes of one storage are snapshot together. */
  readonly #drivers = new Map<string, StorageDriver>();

  constructor(request: ReplicationRequest, parts: ReplicationParts, log: RunLog, signal: AbortSignal | undefined) {
    this.#request = request;
    this.#parts = parts;
    this.#log = log;
    this.#turns = SourceTurns.of(parts.host, jobVmid(request.job));
    this.#signal = signal;
    this.#clock = parts.clock ?? systemClock;
    const { source, target, nodes, mayHave, retention = { source: 1, target: 1 } } = request;
    this.#retention = retention;
    this.#others = {
      counts: (node) => node !== source && node !== target && (nodes === undefined || nodes.includes(node)),
      ...(mayHave === undefined ? {} : { mayHave }),
    };
  }

  async execute(): Promise<ReplicationSuccess> {
    const { job, source, target } = this.#request;
    this.#log.add(`job ${job} from ${source} to ${target}`);
    const startedMs = this.#clock.elapsedMs();
    const before = await this.#target();
    const confirmed = this.#request.skipsUnchanged ? await this.#confirm(before, startedMs) : undefined;
    if (confirmed !== undefined) return confirmed;
    const whole = newestCompleteSet(before)?.name;
    let endUse = () => {};
    const sent: Awaited<ReturnType<VolumeRun["send"]>>[] = [];
    let volumes: VolumeRun[] = [];
    let name = "";
    let disks: VolumeState[] = [];
    try {
      await this.#turns.take(async () => {
        disks = await this.#inspect();
        volumes = this.#plan(disks, before);
        endUse = this.#turns.use(volumes.flatMap(({ plan }) => plan.via));
        for (const volume of volumes) await volume.prepare();
        name = await this.#snapshot(volumes, await this.#stamp(disks));
        const now = await this.#inspect();
        for (const [i, volume] of volumes.entries()) await volume.made(now[i], name, whole);
      });
      for (const volume of volumes) sent.push(await volume.send());
    } finally {
      endUse();
    }
    const after = await this.#verify(volumes);
    const bytes = sent.reduce((sum, volume) => sum + volume.bytes, 0);
    const success: ReplicationSuccess = {
      snapshot: name,
      createdAt: sent[0]?.createdAt ?? 0,
      consistency: this.#consistency,
      volumes: sent.map(({ createdAt: _, ...volume }) => volume),
      bytes,
      durationSeconds: (this.#clock.elapsedMs() - startedMs) / 1000,
      ...missingOn(after, disks),
    };
    this.#log.add(`${name} is on ${target}: ${bytes} bytes in ${success.durationSeconds} s`);
    await this.#parts.record(success, this.#log.lines);
    // The data are safe now. If the clean-up fails, the next run does it.
    await this.#tidy(volumes, after);
    return success;
  }

  async #stamp(disks: readonly VolumeState[]): Promise<Stamp | undefined> {
    const atRest = (await this.#parts.isAtRest?.()) === true;
    const wallMs = this.#clock.wallMs();
    const [stamp, { mirror, job }] = [nextStamp(disks, { atRest, wallMs }), this.#request];
    if (mirror === undefined) return stamp;
    if (stamp === undefined || disks.some(({ replicaOf }) => replicaOf !== undefined))
      throw new QuorateError("TargetNotReady", `job ${job}: the disks here are not yet those of the guest's last run`);
    const epoch = epochOn(disks);
    if (epoch <= mirror.epoch) return { ...stamp, ...mirror, volumes: disks.length, dataTime: rfc3339(wallMs) };
    throw new QuorateError(
      "StaleEpoch",
      `job ${job}: the disks here are of epoch ${epoch}, but their GuestMirror is of epoch ${mirror.epoch}. Is it from a backup?`,
    );
  }

  async #confirm(copies: readonly VolumeState[], startedMs: number): Promise<ReplicationSuccess | undefined> {
    const disks = await this.#inspect();
    const stamp = await this.#stamp(disks);
    const compared = this.#request.volumes.map((ref, i) => {
      return { ref, storage: this.#driver(ref).replication, disk: disks[i], copy: copies[i] };
    });
    const confirmed = stamp && (await confirmUnchanged(this.#request, this.#parts, compared, stamp));
    if (confirmed === undefined) return undefined;
    const durationSeconds = (this.#clock.elapsedMs() - startedMs) / 1000;
    const success = { ...confirmed, durationSeconds, ...missingOn(copies, disks) };
    this.#log.add(`nothing was written since ${success.snapshot}, which ${this.#request.target} has`);
    await this.#parts.record(success, this.#log.lines);
    return success;
  }

  /** The volumes on the target. Those that are in the way are set aside first, if a person has consented to that for this target, or they are obsolete. */
  async #target(): Promise<VolumeState[]> {
    const { job, volumes, target, settings, mirror } = this.#request;
    if (volumes.length === 0)
      throw new QuorateError("NothingToReplicate", `job ${job}: the guest has no volume to replicate`);
    const there = await this.#parts.target.describe(volumes);
    const hasConsent = settings?.setAsideOnNodeName === target;
    // A node that was away while its site was the standby may have nothing in common with the promoted disks.
    const isOfStandby = ({ replicaOf }: VolumeState) => mirror === undefined && isOwnerId(replicaOf);
    if (!hasConsent && !there.some(isOfStandby) && !hasAddedVolume(there)) return there;
    const here = await this.#inspect();
    const reasons = there.map((copy, i) => {
      const plan = here[i] && planVolume(here[i], copy);
      if (plan?.kind !== "conflict") return undefined;
      const isObsolete =
        (plan.reason === "NoCommonBase" && isOfStandby(copy) && copy.guest === here[i]?.guest) ||
        (["NoCommonBase", "NameTaken"].includes(plan.reason) && isAddedAfterBase(copy, here, there));
      return isObsolete || (hasConsent && IN_THE_WAY.includes(plan.reason)) ? plan.reason : undefined;
    });
    // The target must not lose its copy to a run that is refused for another reason.
    this.#plan(
      here,
      there.map((copy, i) => (reasons[i] === undefined ? copy : { ...copy, exists: false, versions: [] })),
    );
    for (const [i, ref] of volumes.entries()) {
      if (reasons[i] === undefined) continue;
      const kept = await this.#parts.target.setAside(job, ref);
      this.#log.add(`${ref.volume}: ${reasons[i]}; what ${target} had is kept there as ${kept}`);
    }
    return this.#parts.target.describe(volumes);
  }

  /** Checks both sides first. Problems are found before anything is changed and before the guest is quiesced. */
  #plan(here: readonly VolumeState[], there: readonly VolumeState[]): VolumeRun[] {
    const { volumes, target, settings, mirror } = this.#request;
    const planned: VolumeRun[] = [];
    const conflicts: Extract<VolumePlan, { kind: "conflict" }>[] = [];
    volumes.forEach((ref, i) => {
      const [source, copy] = [here[i], there[i]];
      if (source === undefined || copy === undefined)
        throw new QuorateError("InternalError", `no state of ${volumeName(ref)}`);
      // The objects name a guest's old node for a moment after it has left.
      if (source.replicaOf !== undefined && mirror === undefined)
        throw new QuorateError("TargetNotReady", `${volumeName(ref)} is a copy here, and is not sent`);
      const plan = planVolume(source, copy, this.#others, settings?.existingSnapshots, mirror && []);
      // The peer would have no snapshot in common with the migration's target.
      if (plan.kind === "full" && mirror !== undefined && this.#parts.isMigrating?.())
        throw new QuorateError("Locked", `the first copy of ${volumeName(ref)} waits for the end of a live migration`);
      if (plan.kind === "conflict") conflicts.push(plan);
      else planned.push(this.#volumeRun(ref, source, copy, plan));
    });
    const [first] = conflicts;
    if (first !== undefined)
      throw new QuorateError(first.reason, `to ${target}: ${conflicts.map(({ message }) => message).join("\n")}`);
    return planned;
  }

  #volumeRun(ref: GuestVolume, source: VolumeState, target: VolumeState, plan: VolumeRun["plan"]): VolumeRun {
    const { replication, type } = this.#driver(ref);
    if (replication === undefined) {
      const message = `storage "${ref.storage}" is a ${type}, which cannot be replicated; exclude volume "${ref.volume}"`;
      throw new QuorateError("StorageNotReplicable", message);
    }
    return new VolumeRun(
      {
        request: this.#request,
        parts: this.#parts,
        log: this.#log,
        clock: this.#clock,
        others: this.#others,
        retention: this.#retention,
        signal: this.#signal,
        turns: this.#turns,
      },
      { ref, storage: replication, source, target, plan },
    );
  }

  /** @returns the name of the snapshots */
  async #snapshot(volumes: readonly VolumeRun[], stamp: Stamp | undefined): Promise<string> {
    const { job, sparesGuest } = this.#request;
    const taken = new Set(volumes.flatMap((volume) => volume.names));
    const name = snapshotName(job, this.#clock.wallMs(), taken);
    const { host, quiesce } = this.#parts;
    const inspect = () => this.#inspect();
    const held = await takeSet({
      host,
      owner: job,
      name,
      volumes,
      inspect,
      quiesce,
      stamp,
      sparesGuest,
      signal: this.#signal,
    });
    this.#consistency = held.consistency;
    if (held.note !== undefined) this.#log.add(held.note);
    this.#log.add(`snapshot ${name} of ${volumes.length} volume(s)`);
    return name;
  }

  /** Checks the target's own list of versions. An acknowledgement alone is not enough. */
  async #verify(volumes: readonly VolumeRun[]): Promise<VolumeState[]> {
    const there = await this.#parts.target.describe(this.#request.volumes);
    for (const [i, volume] of volumes.entries()) volume.verify(there[i]);
    return there;
  }

  async #tidy(volumes: readonly VolumeRun[], there: readonly VolumeState[]): Promise<void> {
    const onTarget: Promise<void>[] = [];
    try {
      await this.#turns.take(async () => {
        const here = await this.#inspect();
        for (const [i, volume] of volumes.entries()) {
          const [source, copy] = [here[i], there[i]];
          if (source === undefined || copy === undefined) continue;
          const old = await volume.old(source, copy);
          onTarget.push(volume.tidyTarget(old.target).catch((error: unknown) => this.#untidy(error)));
          await volume.tidySource(source, old.source);
        }
      });
    } catch (error) {
      this.#untidy(error);
    }
    await Promise.all(onTarget);
  }

  #untidy(error: unknown): void {
    this.#log.add(`old snapshots of job ${this.#request.job} remain: ${classify(error).message}`);
  }

  #inspect(): Promise<VolumeState[]> {
    return inspectVolumes(this.#request.volumes, (ref) => this.#driver(ref));
  }

  #driver({ storage, volume }: VolumeRef): StorageDriver {
    const driver = this.#drivers.get(storage) ?? this.#parts.storage(storage);
    if (driver === undefined)
      throw new QuorateError("StorageMissing", `storage "${storage}" of volume "${volume}" is not on this node`);
    this.#drivers.set(storage, driver);
    return driver;
  }
}
