/** A storage's trial: replicates a scratch volume locally, to detect a kernel or tool that breaks replication. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { buffer, text } from "node:stream/consumers";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import type { StorageDriver, TrialArea } from "./driver.ts";
import { snapshotName } from "./names.ts";
import type { Command, ReplicationStorage, SendStep } from "./replication-storage.ts";
import type { Snapshot } from "./snapshot.ts";

export type TrialOutcome =
  /** `isPartial`: the trial skipped sending, because volumes that inherit their encryption cannot be sent raw. */
  | { readonly result: "Passed"; readonly isPartial?: true }
  /** `Postponed`: the trial was inconclusive, for example because the pool is full. */
  | { readonly result: "Failed" | "Postponed"; readonly message: string };

const VMID = 999_999_999;
const JOB = `${VMID}-0`;
const SOURCE = { vmid: VMID, volume: "source" };
const COPY = { vmid: VMID, volume: "copy" };
const VOLUME_BYTES = 2 ** 20;
/** Free space required for a trial. It must not fill the pool, or the pool's guests would fail over. */
const LEAST_FREE_BYTES = 64 * 2 ** 20;
const TIMEOUT_MS = 120_000;
const LIMIT = { timeoutMs: TIMEOUT_MS };
/** Error reasons that stem from the pool's state, and do not indicate a broken driver. */
const NO_DEFECT: readonly string[] = ["NoSpace", "KeyNotLoaded", "Locked"];

/** Runs a storage's trial, and removes its volumes and any leftovers. The caller must hold the trial lock. */
export async function runTrial(
  host: Host,
  storage: StorageDriver,
  area: TrialArea,
  signal?: AbortSignal,
): Promise<TrialOutcome> {
  let step = "prepare";
  const begin = (next: string) => {
    signal?.throwIfAborted();
    step = next;
  };
  try {
    await requireUsable(storage, 0);
    await area.remove();
    await requireUsable(storage, LEAST_FREE_BYTES);
    const outcome = await replicate(host, area, begin).catch(async (error: unknown) => {
      await area.remove().catch(() => undefined);
      throw error;
    });
    step = "remove";
    await area.remove();
    return outcome;
  } catch (error) {
    const { reason, message } = classify(error);
    const isUsable = await requireUsable(storage, LEAST_FREE_BYTES).then(
      () => true,
      () => false,
    );
    if (!isUsable || signal?.aborted || NO_DEFECT.includes(reason)) return { result: "Postponed", message };
    return { result: "Failed", message: `cannot ${step} a scratch volume: ${message.slice(0, 600)}` };
  }
}

async function requireUsable(storage: StorageDriver, leastFreeBytes: number): Promise<void> {
  let freeBytes = Infinity;
  const state = await storage.health?.((bytes) => {
    freeBytes = bytes;
  });
  if (state === "Missing" || state === "Suspended")
    throw new QuorateError("StorageMissing", `the storage is ${state.toLowerCase()}`);
  if (freeBytes < leastFreeBytes)
    throw new QuorateError("NoSpace", `the storage has less than ${leastFreeBytes / 2 ** 20} MiB free`);
}

/** Exercises a full send, an incremental send and the activation of the copy. */
async function replicate(host: Host, area: TrialArea, begin: (step: string) => void): Promise<TrialOutcome> {
  begin("create");
  const [source, target] = await area.create();
  const { path } = await source.ensureVolume(SOURCE, { sizeBytes: VOLUME_BYTES });
  let written = "";
  let from: Snapshot | undefined;
  // Use fixed snapshot names, so that a trial that keeps failing has one message, and causes one Kubernetes event.
  for (const name of [0, 1000].map((wallMs) => snapshotName(JOB, wallMs, new Set()))) {
    begin("write");
    const input = randomUUID();
    const append = [`of=${path}`, `seek=${written.length}`, "oflag=seek_bytes", "conv=notrunc,nocreat,fsync"];
    await host.run("dd", append, { ...LIMIT, input });
    written += input;
    begin("snapshot");
    await source.replication.snapshot([SOURCE], name, JOB);
    const [state] = await source.inspect([SOURCE]);
    const to = state?.versions.find((snapshot) => snapshot.name === name);
    if (state === undefined || to === undefined) throw new QuorateError("DataMissing", `${name} is not listed`);
    const forms = state.encrypted ? (["Raw"] as const) : (["Compressed", "LargeBlocks"] as const);
    const form = forms.find((ability) => state.abilities?.includes(ability));
    if (state.encrypted && form === undefined) return { result: "Passed", isPartial: true };
    const step = { to, ...(from && { from }), ...(form && { form }) };
    begin("send");
    const stream = await outputOf(host, source.replication.send(SOURCE, step));
    begin("receive");
    await receive(host, target.replication, step, stream);
    from = to;
  }
  begin("activate the copy of");
  const copy = await target.activate(COPY);
  const { stdout } = await host.run("head", ["-c", String(written.length), "--", copy.path], LIMIT);
  if (stdout !== written) throw new QuorateError("StreamBroken", `${copy.path} differs from its source`);
  return { result: "Passed" };
}

/** Collects a command's binary output. `Host.run` only returns text. */
async function outputOf(host: Host, { command, args }: Command): Promise<Buffer> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const child = host.spawn(command, args, { stdio: ["ignore", "pipe", "pipe"], signal });
  const [[code], stream, stderr] = await Promise.all([
    once(child, "close"),
    child.stdout && buffer(child.stdout),
    child.stderr && text(child.stderr),
  ]);
  if (code === 0 && stream !== null) return stream;
  throw new QuorateError("CommandFailed", `${command} ${args[0]}: exit code ${code}: ${stderr?.trim()}`);
}

async function receive(host: Host, target: ReplicationStorage, { from, to }: SendStep, stream: Buffer): Promise<void> {
  const receiving = await target.receive(COPY, { to: to.id, ...(from && { from: from.id }) });
  receiving.check(stream);
  await host
    .run(receiving.command.command, receiving.command.args, { ...LIMIT, input: stream })
    .catch((error: unknown) => Promise.reject(target.failure(classify(error))));
  await receiving.commit({ job: JOB, marks: [{ node: "trial", id: to.id }] });
}
