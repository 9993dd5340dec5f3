import { QuorateError } from "../../../../lib/errors.ts";
import { RecentMap } from "../../../../lib/recent-map.ts";
import { nbdEndpoint } from "../../../peer/index.ts";
import { mapSettled } from "../../../runtime/index.ts";
import { type SyncParts, statesOf, storageOf } from "./parts.ts";
import type { JoinOptions, Session, SourceStatus, SyncSource } from "./types.ts";

/** The sending end of synchronous replication on a real host, implemented through the guest's QEMU. */
export class HostSyncSource implements SyncSource {
  readonly #parts: SyncParts;
  /** Cached paths of each guest's UEFI and TPM volumes, which cannot move during synchronous replication. */
  readonly #statePaths = new RecentMap<string, { readonly id: string; readonly paths: readonly string[] }>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  whyUnsupported(name: string): Promise<string | undefined> {
    const { drivers, namespace } = this.#parts;
    return drivers.sync.whyUnsupported({ namespace, name });
  }

  attachedVolumes(name: string): Promise<string[]> {
    const { drivers, namespace } = this.#parts;
    return drivers.sync.attachedVolumes({ namespace, name });
  }

  join({ guest: name, id }: Session, options: JoinOptions): Promise<void> {
    const { drivers, namespace } = this.#parts;
    const { disks, signal } = options;
    const prepare = async () => {
      const before = await statesOf(this.#parts, disks);
      await options.replicate();
      const exported = await options.prepare();
      const endpoint = nbdEndpoint(exported, "export");
      // The target node must have cloned the snapshot that `replicate` just sent. QEMU forwards only the writes made
      // since shortly before that snapshot, so a clone of an older one would lack data.
      for (const [i, { id: disk, versions }] of (await statesOf(this.#parts, disks)).entries()) {
        const isCloned = (snapshot: { id: string }) => snapshot.id === exported.versions?.[disk.volume];
        if (!versions.some(isCloned) || before[i]?.versions.some(isCloned))
          throw new QuorateError(
            "SnapshotGone",
            `the target has no new snapshot of volume "${disk.volume}"; try again`,
          );
      }
      return endpoint;
    };
    return drivers.sync.join({ namespace, name }, { id, volumes: disks.map(({ volume }) => volume), prepare, signal });
  }

  async observe(): Promise<SourceStatus[]> {
    const { drivers, namespace } = this.#parts;
    return (await drivers.sync.observe(namespace)).map(({ mark: { name, id, disks, detached = [] }, ...health }) => ({
      guest: name,
      id,
      sizes: Object.fromEntries([
        ...disks.map(({ volume, size }) => [volume, size]),
        ...detached.map((volume) => [volume, Infinity]),
      ]),
      ...health,
    }));
  }

  leave({ guest: name, id }: Session, { hold = false } = {}): Promise<void> {
    const { drivers, namespace } = this.#parts;
    return drivers.sync.leave({ namespace, name }, id, hold);
  }

  hold(name: string): Promise<void> {
    const { drivers, namespace } = this.#parts;
    return drivers.sync.hold({ namespace, name });
  }

  held(): Promise<string[]> {
    return this.#parts.drivers.sync.held(this.#parts.namespace);
  }

  release(name: string): Promise<void> {
    const { drivers, namespace } = this.#parts;
    return drivers.sync.release({ namespace, name });
  }

  async stateFingerprint(name: string, uid: string | undefined): Promise<string> {
    const { host, drivers, namespace } = this.#parts;
    const { id = "", volumes = [] } = (await drivers.sync.stateVolumes({ namespace, name })) ?? {};
    if (volumes.length === 0) return "";
    let known = this.#statePaths.get(name);
    if (known?.id !== id) {
      const active = await mapSettled(volumes, (ref) => storageOf(this.#parts, ref).driver.activate(ref, uid));
      known = { id, paths: active.map(({ path }) => path) };
      this.#statePaths.set(name, known);
    }
    return (await host.run("cksum", ["--", ...known.paths], { timeoutMs: 30_000 })).stdout;
  }

  close(): void {
    this.#parts.drivers.sync.close();
  }
}
