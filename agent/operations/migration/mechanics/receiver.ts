import { gunzipSync } from "node:zlib";
import type { Guest } from "../../../../crds/index.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import {
  guestProcess,
  type Media,
  type MigrationTarget,
  type RunningMachine,
  StartRefused,
  vmidOf,
} from "../../../guests/drivers/index.ts";
import { flushDisk } from "../../../host/index.ts";
import type { Channel } from "../../../peer/index.ts";
import type { Move } from "../types.ts";
import { ArrivingDisks } from "./arriving-disks.ts";
import { keepFlushed, type LiveParts, loadedCds, requireNamedNetworks, type Setup } from "./parts.ts";

const SEED_BYTES = 4 * 1024 * 1024;
/** How long an incoming migration waits for a CD image. The wait blocks all other work on the guest on this node. */
const IMAGE_WITHIN_MS = 120_000;
const COMPLETE_WITHIN_MS = 10_000;

/** The target's side of one migration. */
export class Receiver {
  readonly move: Move;
  readonly #guest: Guest;
  readonly #parts: LiveParts;
  readonly #ended = new AbortController();
  readonly #flushing = new AbortController();
  #target: MigrationTarget | undefined;
  /** The paths of the disks that are not on shared storage. */
  #paths: readonly string[] = [];
  #flushed: Promise<void> | undefined;

  constructor(parts: LiveParts, move: Move, guest: Guest) {
    this.#parts = parts;
    this.move = move;
    this.#guest = guest;
  }

  /** Makes the guest's local copies writable, and starts a paused QEMU that waits for the source's memory. */
  async prepare(setup: Setup): Promise<void> {
    const { drivers, replication } = this.#parts;
    const { signal } = this.#ended;
    const machine = this.#ofThisGuest(setup.machine);
    const media = await this.#media(machine, setup.seed);
    await replication.abortReceives(machine.definition.vmid);
    const { disks, local } = await new ArrivingDisks(this.#parts, this.move.guest).open(this.#guest, {
      ...setup,
      machine,
    });
    this.#target = await drivers.live.receive(machine, local, { disks, media, signal });
    if (signal.aborted) this.close();
    // The migration's source sends no flushes, so flush these disks in the background. `complete` must check the
    // result: Linux reports a write error to only one fsync, so its own final flush could miss it.
    this.#paths = disks.filter(({ volume }) => local.some((ref) => ref.volume === volume)).map(({ path }) => path);
    this.#flushed = keepFlushed(this.#parts, this.#paths, this.#flushing.signal);
    this.#flushed.catch(() => {});
  }

  /** Waits for the guest's memory, and flushes its disks. Called once all the source's disk writes have arrived. */
  async complete(): Promise<void> {
    const completed = this.#prepared().completed(
      AbortSignal.any([this.#ended.signal, AbortSignal.timeout(COMPLETE_WITHIN_MS)]),
    );
    this.#flushing.abort();
    await Promise.all([completed, this.#flushed, ...this.#paths.map((path) => flushDisk(this.#parts.host, path))]);
    this.#ended.signal.throwIfAborted();
  }

  async stream(name: string): Promise<(channel: Channel) => Promise<void>> {
    const socket = await this.#prepared().connect(name);
    const { signal } = this.#ended;
    signal.addEventListener("abort", () => socket.destroy());
    return (channel) => channel.carry(socket);
  }

  /** Gives the caller the QMP connection to the receiving QEMU. The caller must close it. */
  takeTarget(): MigrationTarget | undefined {
    const target = this.#target;
    this.#target = undefined;
    return target;
  }

  close(): void {
    this.#ended.abort(new QuorateError("Aborted", "the live migration has ended"));
    this.#flushing.abort();
    this.takeTarget()?.[Symbol.dispose]();
  }

  #prepared(): MigrationTarget {
    if (this.#target !== undefined) return this.#target;
    throw new QuorateError("Aborted", `no machine waits for migration ${this.move.uid} on ${this.#parts.node}`);
  }

  /** Validates the machine definition from a migration's source, and sets its unit, uid and vmid from the Guest. */
  #ofThisGuest(machine: RunningMachine): RunningMachine {
    const guest = this.#guest;
    const numbers = [machine.memoryBytes, ...Object.values(machine.sizes), ...Object.values(machine.mtus)];
    if (!numbers.every((number) => Number.isSafeInteger(number) && number > 0))
      throw new QuorateError("ProtocolError", `${this.move.source} sent an invalid memory size, disk size or MTU`);
    requireNamedNetworks(guest, machine);
    const { uid = "" } = guest.metadata;
    const vmid = vmidOf(guest);
    const volumes = machine.definition.volumes.map((volume) => ({ ...volume, vmid }));
    const process = guestProcess(guest, this.#parts.namespace);
    // Accept only the libvirt XML file that the Guest names: another could grant access to this host's devices.
    if (process === undefined || machine.definition.spec.xml !== guest.spec.machine?.xml)
      throw new QuorateError("LiveUnavailable", "it runs with another machine.xml than its spec has; restart it first");
    return { ...machine, definition: { ...machine.definition, ...process, uid, vmid, volumes } };
  }

  async #media(machine: RunningMachine, seed: string | undefined): Promise<Media> {
    const { media } = this.#parts;
    const cds: Record<string, string> = {};
    for (const { name, image } of loadedCds(machine)) cds[name] = await this.#image(image);
    if (seed === undefined) return { cds };
    const bytes = gunzipSync(Buffer.from(seed, "base64"), { maxOutputLength: SEED_BYTES });
    return { cds, seed: await media.seeds.put(machine.definition.name, bytes) };
  }

  /** Returns the image's path, waiting while this node still fetches it. */
  async #image(name: string): Promise<string> {
    const { clock, media, node } = this.#parts;
    for (const until = clock.elapsedMs() + IMAGE_WITHIN_MS; ; await clock.sleep(1_000, this.#ended.signal)) {
      try {
        return await media.image(name);
      } catch (error) {
        if (!(error instanceof StartRefused)) throw error;
        if (error.cause !== undefined || clock.elapsedMs() >= until)
          throw new QuorateError("LiveUnavailable", `its CD is not on ${node}: ${error.message}`);
      }
    }
  }
}
