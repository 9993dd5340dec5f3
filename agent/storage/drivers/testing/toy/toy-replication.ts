import { randomUUID } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../../../../lib/errors.ts";
import {
  type Command,
  type CopyMark,
  checkedJob,
  type ExpectedStream,
  type JobId,
  jobOfSnapshot,
  type ReceiveMetadata,
  type Receiving,
  type ReplicationStorage,
  type SendStep,
  type SnapshotRef,
  type Stamp,
  type VolumeId,
  volumeName,
} from "../../index.ts";
import { type About, HEAD_BYTES, headOf, mark, readHead, sizeOf, ToyFolder } from "./toy-folder.ts";

/** Replication for the toy storage. An incremental stream is requested as usual, but contains the whole snapshot. */
export class ToyReplication implements ReplicationStorage {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  async atomicSnapshots(): Promise<boolean> {
    return false;
  }

  async snapshot(ids: readonly VolumeId[], name: string, job: JobId, stamp?: Stamp): Promise<void> {
    for (const id of ids) {
      checkedJob(job, id.vmid);
      if (jobOfSnapshot(id, name) !== job) throw new QuorateError("NotOurs", `${name} is not named after job ${job}`);
      const [folder, about] = this.#volume(id);
      const disk = readFileSync(folder.disk);
      const made = { id: randomUUID(), name, createdAt: Math.floor(Date.now() / 1000) };
      writeFileSync(folder.fileOf(made), Buffer.concat([headOf({ ...made, bytes: disk.length }), disk]));
      folder.say({
        ...about,
        next: about.next + 1,
        versions: [...about.versions, { ...made, order: about.next, heldBy: [], stamp }],
      });
    }
  }

  async stamp(id: VolumeId, stamp: Stamp | undefined, snapshot?: SnapshotRef): Promise<void> {
    const [folder, about] = this.#volume(id);
    if (snapshot === undefined) return folder.say({ ...about, stamp });
    if (!about.versions.some((each) => each.id === snapshot.id))
      throw new QuorateError("DataMissing", `${folder.path} has no version ${snapshot.name}`);
    folder.say({
      ...about,
      versions: about.versions.map((each) => (each.id === snapshot.id ? { ...each, stamp } : each)),
    });
  }

  async becomeCopy(id: VolumeId, job: JobId, newest: SnapshotRef): Promise<void> {
    const [folder, about] = this.#volume(id);
    if (about.replicaOf !== undefined) return;
    if (about.versions.at(-1)?.id !== newest.id || !readFileSync(folder.disk).equals(folder.contentOf(newest)))
      throw new QuorateError("TargetModified", `${folder.path} has changed after ${newest.name}`);
    folder.say({ ...about, replicaOf: job });
    rmSync(folder.disk);
  }

  send(id: VolumeId, { to }: SendStep): Command {
    requireMaker(id, to);
    return { command: "cat", args: [new ToyFolder(this.#path, id).fileOf(to)] };
  }

  async receive(id: VolumeId, stream: ExpectedStream): Promise<Receiving> {
    const final = new ToyFolder(this.#path, id);
    const isWhole = stream.from === undefined;
    if (isWhole && existsSync(final.path)) throw new QuorateError("NameTaken", `${final.path} is there already`);
    if (!isWhole) this.#volume(id);
    const folder = isWhole ? new ToyFolder(join(this.#path, ".arriving"), id) : final;
    if (isWhole) rmSync(folder.path, { recursive: true, force: true });
    mkdirSync(folder.path, { recursive: true });
    const arriving = join(folder.path, "arriving");
    return {
      command: { command: "dd", args: [`of=${arriving}`, "status=none"] },
      headBytes: HEAD_BYTES,
      check: (head) => {
        if (readHead(head)?.id !== stream.to) throw new QuorateError("StreamRefused", "this is not what was asked for");
      },
      commit: async (arrival) => {
        this.#arrive(id, folder, arriving, arrival);
        if (isWhole) renameSync(folder.path, final.path);
      },
      discard: async () => rmSync(isWhole ? folder.path : arriving, { recursive: true, force: true }),
    };
  }

  async mark(id: VolumeId, marks: readonly CopyMark[]): Promise<void> {
    const [folder, about] = this.#volume(id);
    mark(id, about, marks);
    folder.say(about);
  }

  async hold(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    this.#eachHeld(id, names, (heldBy) => [...new Set([...heldBy, job])]);
  }

  async release(id: VolumeId, job: JobId, names: readonly string[]): Promise<void> {
    this.#eachHeld(id, names, (heldBy) => heldBy.filter((holder) => holder !== job));
  }

  async discard(id: VolumeId, job: JobId, refs: readonly SnapshotRef[]): Promise<{ kept: string[] }> {
    for (const ref of refs) requireMaker(id, ref);
    const [folder, about] = this.#volume(id);
    const kept: string[] = [];
    for (const ref of refs) {
      const present = about.versions.find(({ name }) => name === ref.name);
      if (present === undefined) continue;
      if (present.id !== ref.id) throw new QuorateError("NotOurs", `${ref.name} is ${present.id}, not ${ref.id}`);
      if (present.heldBy.some((holder) => holder !== job && holder !== jobOfSnapshot(id, ref.name)))
        kept.push(ref.name);
      else about.versions = about.versions.filter((snapshot) => snapshot !== present);
    }
    folder.say(about);
    folder.sweep(about);
    return { kept };
  }

  async rollBack(id: VolumeId, job: JobId, to: SnapshotRef): Promise<void> {
    const [, about] = this.#copy(id, to);
    const at = about.versions.findIndex((snapshot) => snapshot.id === to.id);
    const { kept } = await this.discard(id, job, about.versions.slice(at + 1));
    if (kept.length > 0) throw new QuorateError("Locked", `${kept.join(", ")} is held by somebody else`);
  }

  async rollBackWithRecoveryPoint(
    id: VolumeId,
    job: JobId,
    to: SnapshotRef,
    wallMs: number,
    ranElsewhere = false,
  ): Promise<string> {
    const [folder, about] = ranElsewhere ? this.#volume(id) : this.#copy(id, to);
    const kept = this.#recoveryPointOf(id, wallMs);
    cpSync(folder.path, kept, { recursive: true });
    const at = about.versions.findIndex((snapshot) => snapshot.id === to.id);
    const left = { ...about, incarnation: randomUUID(), replicaOf: job, versions: about.versions.slice(0, at + 1) };
    folder.say(left);
    folder.sweep(left);
    return kept;
  }

  /** Always false: this driver's `rollBackWithRecoveryPoint` never renames the copy. */
  async finishRecoveryPoint(): Promise<boolean> {
    return false;
  }

  async setAside(id: VolumeId, wallMs: number): Promise<string> {
    const kept = this.#recoveryPointOf(id, wallMs);
    renameSync(this.#volume(id)[0].path, kept);
    return kept;
  }

  async remove(id: VolumeId, job: JobId): Promise<void> {
    const folder = new ToyFolder(this.#path, id);
    const about = folder.about();
    if (about === undefined) return;
    if (about.replicaOf !== job) throw new QuorateError("NotOurs", `${folder.path} is no copy of job ${job}`);
    rmSync(folder.path, { recursive: true });
  }

  failure(error: QuorateError): QuorateError {
    return error;
  }

  #arrive(id: VolumeId, folder: ToyFolder, arriving: string, { job, guest, marks = [], stamp }: ReceiveMetadata): void {
    checkedJob(job, id.vmid);
    const head = existsSync(arriving) ? readHead(readFileSync(arriving)) : undefined;
    if (head === undefined || sizeOf(arriving) !== HEAD_BYTES + head.bytes)
      throw new QuorateError("StreamBroken", `what arrived for ${folder.path} is not whole; the next run sends again`);
    const { bytes: _, ...snapshot } = head;
    renameSync(arriving, folder.fileOf(snapshot));
    const about = folder.about() ?? folder.make();
    about.versions.push({ ...snapshot, order: about.next, heldBy: [jobOfSnapshot(id, snapshot.name) ?? job], stamp });
    mark(id, about, marks);
    rmSync(folder.disk, { force: true });
    folder.say({ ...about, next: about.next + 1, replicaOf: job, guest: guest ?? about.guest });
  }

  #eachHeld(id: VolumeId, names: readonly string[], change: (heldBy: JobId[]) => JobId[]): void {
    const [folder, about] = this.#volume(id);
    about.versions = about.versions.map((snapshot) =>
      names.includes(snapshot.name) ? { ...snapshot, heldBy: change(snapshot.heldBy) } : snapshot,
    );
    folder.say(about);
  }

  #volume(id: VolumeId): [ToyFolder, About] {
    const folder = new ToyFolder(this.#path, id);
    const about = folder.about();
    if (about === undefined) throw new QuorateError("DataMissing", `there is no ${folder.path}`);
    return [folder, about];
  }

  /** Returns the volume, or throws unless it is a copy that has the snapshot `to`. */
  #copy(id: VolumeId, to: SnapshotRef): [ToyFolder, About] {
    const [folder, about] = this.#volume(id);
    if (about.replicaOf === undefined) throw new QuorateError("NotOurs", `${folder.path} is a guest's own data`);
    if (!about.versions.some((snapshot) => snapshot.id === to.id))
      throw new QuorateError("DataMissing", `${folder.path} has no version ${to.name} (${to.id})`);
    return [folder, about];
  }

  #recoveryPointOf(id: VolumeId, wallMs: number): string {
    return join(this.#path, `kept-${volumeName(id)}-${wallMs}`);
  }
}

function requireMaker(id: VolumeId, { name }: SnapshotRef): void {
  if (jobOfSnapshot(id, name) === undefined)
    throw new QuorateError("NotOurs", `${name} was not made by a job of guest ${id.vmid}`);
}
