import type { Writable } from "node:stream";
import { sendMessage, sendSparseDisk } from "../../../controllers/relay/index.ts";
import { GUEST_SNAPSHOTS, type Guest, uidsOf } from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import type { NodeContext } from "../../context.ts";
import { openSparseDisk } from "../../host/index.ts";

const READER = "export";

interface Parts extends Pick<NodeContext, "node" | "namespace" | "host" | "log" | "locks"> {
  readonly client: Pick<NodeContext["client"], "get">;
  readonly storages: Pick<NodeContext["storages"], "of">;
}

interface Order {
  readonly guest: Guest;
  readonly volume: string;
  /** The name of the GuestSnapshot. */
  readonly snapshotName: string;
}

export class DiskExports {
  readonly #parts: Parts;
  /** The volumes being exported. A reader can have only one snapshot of a volume open. */
  readonly #busy = new Set<string>();
  readonly #cleanups = new Map<string, Promise<unknown>>();
  /** The storages on which a snapshot could not be closed. */
  readonly #unclosed = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Closes the snapshots that an earlier agent process, or a failed pool, left open on a storage. Never throws. */
  async cleanUp(storage: string): Promise<void> {
    const { log, storages } = this.#parts;
    if (this.#busy.size === 0 && this.#unclosed.delete(storage)) this.#cleanups.delete(storage);
    const warn = (error: unknown) => log.warn({ storage }, `exports are not cleaned up: ${classify(error).message}`);
    const close = async () => {
      const { snapshots } = storages.of(storage) ?? {};
      for (const id of (await snapshots?.opened(READER)) ?? []) await snapshots?.close(id, READER);
    };
    if (!this.#cleanups.has(storage)) this.#cleanups.set(storage, close().catch(warn));
    await this.#cleanups.get(storage);
  }

  /** Sends the disk, and a last message once the snapshot is closed. @throws QuorateError to be shown to the user */
  async send(order: Order, tunnel: Writable, signal: AbortSignal): Promise<void> {
    const { host, locks } = this.#parts;
    const { guest, volume } = order;
    const { name } = guest.metadata;
    await using stack = new AsyncDisposableStack();
    const key = `${name}.${volume}`;
    if (this.#busy.has(key))
      throw new QuorateError("Locked", `volume "${volume}" of ${name} is being exported; wait until that has ended`);
    this.#busy.add(key);
    stack.defer(() => void this.#busy.delete(key));
    const lock = stack.use(await locks.acquire(name, { operation: "DiskExport", name: volume }, signal));
    const { id, storage, snapshots, version } = await this.#find(order);
    // `open` would return the snapshot of an earlier export that could not be closed.
    await snapshots.close(id, READER);
    stack.defer(() =>
      snapshots.close(id, READER).catch((error: unknown) => {
        this.#unclosed.add(storage);
        throw error;
      }),
    );
    const disk = stack.use(await openSparseDisk(host, await snapshots.open(id, version, READER)));
    await sendSparseDisk(tunnel, disk, lock.signal);
    await stack.disposeAsync();
    sendMessage(tunnel, {});
  }

  /** The user is authorized for the guest, so the volume is found by the guest's vmid and uid, not the snapshot's. */
  async #find({ guest, volume, snapshotName: name }: Order) {
    const { client, namespace, node, storages } = this.#parts;
    const { status } = (await client.get(GUEST_SNAPSHOTS, { namespace, name })) ?? {};
    const driver = storages.of(status?.volumes?.find((each) => each.name === volume)?.storageName ?? "");
    const id = { vmid: guest.status?.vmid ?? 0, volume };
    const [state] = (await driver?.inspect([id])) ?? [];
    const version = state?.versions.find((each) => each.name === status?.snapshotName)?.name;
    const what = `volume "${volume}" of ${guest.metadata.name}`;
    if (driver?.snapshots === undefined || version === undefined || !uidsOf(guest).includes(state?.guest))
      throw new QuorateError("DataMissing", `${what} has no snapshot "${name}" on ${node}; choose another one`);
    if (state?.isFileSystem)
      throw new QuorateError("NotSupported", `${what} is a file system, not a disk; use a backup instead`);
    await this.cleanUp(driver.name);
    return { id, storage: driver.name, snapshots: driver.snapshots, version };
  }
}
