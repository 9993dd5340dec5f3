import type { QuorateError } from "../../../../lib/errors.ts";
import type { GuestVolume, Snapshot, StorageDriver, VolumeState } from "../../../storage/drivers/index.ts";
import { snapshotFixture } from "../../../storage/drivers/testing/snapshot-fixture.ts";
import type { ReplicationTarget, VolumeStream } from "../target.ts";

export const root: GuestVolume = { vmid: 100, volume: "root", storage: "tank", guest: "u1" };

/** Fakes the snapshot lists of a volume and its copies. Operations on them are logged in `calls`. */
export class FakeCopies {
  readonly calls: string[] = [];
  #made = 0;
  readonly here: Snapshot[] = [];
  readonly there = new Map<string, Snapshot[]>();
  /** If set, every request to remove a copy throws this error. */
  refuses: QuorateError | undefined;
  /** The Guest uid that the last stream carried. */
  sentAs: string | undefined;
  send: ((signal: AbortSignal | undefined) => Promise<number>) | undefined;
  /** Awaited before a stream's data is sent. */
  beforePiece: (() => Promise<void>) | undefined;
  /** Awaited after the data is sent, and before the target lists the snapshot. */
  afterPiece: (() => Promise<void>) | undefined;
  /** The creation time that new snapshots get, in Unix seconds. */
  madeAt = Date.UTC(2026, 10, 21, 0, 0, 30) / 1000;

  driver(): StorageDriver {
    const state = (): VolumeState => ({ id: root, exists: true, versions: [...this.here] });
    const replication = {
      atomicSnapshots: async () => true,
      snapshot: async (_: unknown, name: string) => {
        const n = ++this.#made;
        this.here.push(snapshotFixture(root, { name, id: String(n), order: n, createdAt: this.madeAt }));
      },
      hold: async () => undefined,
      release: async () => undefined,
      mark: async (_: unknown, marks: readonly { node: string; id?: string }[]) =>
        void this.calls.push(`mark ${marks.map(({ node, id }) => `${node}=${id ?? "none"}`)}`),
      send: () => ({ command: "true", args: [] }),
      discard: async (_: unknown, by: string, refs: readonly { id: string }[]) => {
        this.calls.push(`n1: ${by} destroys ${refs.length} snapshots`);
        const gone = refs.map(({ id }) => id);
        this.here.splice(0, this.here.length, ...this.here.filter(({ id }) => !gone.includes(id)));
        return { kept: [] };
      },
      failure: (error: QuorateError) => error,
    };
    return {
      name: "tank",
      type: "ZFS",
      shared: false,
      inspect: async () => [state()],
      replication,
    } as unknown as StorageDriver;
  }

  client(node: string): ReplicationTarget {
    return {
      session: (work: () => Promise<unknown>) => work(),
      describe: async () => [
        { id: root, exists: this.there.has(node), versions: this.there.get(node) ?? [], replicaOf: "100-0" },
      ],
      receive: async ({ step, signal, onBytes, volume }: VolumeStream) => {
        this.sentAs = volume.guest;
        if (this.send !== undefined) return this.send(signal);
        await this.beforePiece?.();
        onBytes?.(1000);
        await this.afterPiece?.();
        const sent = this.here.filter(({ id }) => id === step.to.id);
        this.there.set(node, [...(this.there.get(node) ?? []), ...sent]);
        return 1000;
      },
      discard: async (by: string, _: unknown, refs: readonly { id: string }[]) => {
        this.calls.push(`${node}: ${by} destroys ${refs.length} snapshots`);
        const gone = refs.map(({ id }) => id);
        this.there.set(
          node,
          (this.there.get(node) ?? []).filter(({ id }) => !gone.includes(id)),
        );
        return { kept: [] };
      },
      remove: async (by: string) => {
        if (this.refuses !== undefined) throw this.refuses;
        this.calls.push(`${node}: ${by} destroys the copy`);
        this.there.delete(node);
      },
    } as unknown as ReplicationTarget;
  }
}
