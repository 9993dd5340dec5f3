import { DEFAULT_STOP_TIMEOUT_SECONDS, GUEST_MIRRORS, type GuestMirror } from "../../crds/index.ts";
import { classify } from "../../lib/errors.ts";
import { TaskRunner } from "../../lib/kube/index.ts";
import type { MirrorParts } from "./parts.ts";
import { mayRunHere } from "./volumes.ts";

/** A demoted guest already runs at the peer, so it is killed after this time, whatever its stop timeout. */
const STOP_WITHIN_MS = 60_000;

/**
 * Stops a mirrored guest on this node once the peer site has become its primary. The LRM normally does that, but not
 * while HA is disarmed or this host lacks quorum, if the Guest is gone, or before its first report.
 */
export class Demotions {
  readonly #parts: MirrorParts;
  readonly #tasks: TaskRunner;
  #demotedAt = new Map<string, number>();

  constructor(parts: MirrorParts) {
    this.#parts = parts;
    this.#tasks = new TaskRunner({ name: "mirror-demotions", clock: parts.clock });
  }

  reconcile(isQuorate: boolean): void {
    const { caches, mirrors, guestOf } = this.#parts;
    const cluster = caches.cluster();
    const isLeftToUs = !isQuorate || (cluster?.spec.ha.disarm ?? cluster?.status?.disarm) !== undefined;
    const running = mirrors().filter((mirror) => this.#mustStop(mirror));
    this.#forceOverdue(running.map(({ metadata }) => metadata.name));
    void this.#tasks.cancelAll((name) => !running.some(({ metadata }) => metadata.name === name));
    for (const mirror of running) {
      const { name } = mirror.metadata;
      if ((isLeftToUs || guestOf(mirror)?.status?.state === undefined) && this.#tasks.isDue(name, ""))
        this.#tasks.start(name, "", (signal) => this.#stop(name, signal));
    }
  }

  close(): Promise<void> {
    return this.#tasks.cancelAll();
  }

  #mustStop(mirror: GuestMirror): boolean {
    const { guestOf, inventory, ledger } = this.#parts;
    const { spec, status: { role, phase, epoch = 0 } = {} } = mirror;
    if (role !== "Standby" || !mayRunHere(mirror, this.#parts)) return false;
    if (guestOf(mirror) !== undefined) return phase === "Demoting";
    // A restored GuestMirror may be a standby only because it predates the promotion. A later epoch rules that out.
    return inventory.hasPromotedDisks(spec.id) && epoch > (ledger.primaryEpochs().get(spec.id) ?? Infinity);
  }

  #forceOverdue(running: readonly string[]): void {
    const now = this.#parts.clock.elapsedMs();
    this.#demotedAt = new Map(running.map((name) => [name, this.#demotedAt.get(name) ?? now]));
    for (const [name, since] of this.#demotedAt) if (now - since >= STOP_WITHIN_MS) this.#parts.stops.force(name);
  }

  async #stop(name: string, signal: AbortSignal): Promise<void> {
    const { client, drivers, stops, guestOf, log, namespace } = this.#parts;
    try {
      // Reread the GuestMirror uncached before stopping the guest: this site may have become the primary again.
      const mirror = await client.get(GUEST_MIRRORS, { namespace, name });
      if (mirror === undefined || !this.#mustStop(mirror)) return;
      log.warn({ guest: name }, "stopping the guest, because it was promoted at the peer");
      const guest = guestOf(mirror);
      if (guest !== undefined) await stops.stop(guest, signal);
      else await drivers.kill({ namespace, name }, { timeoutSeconds: DEFAULT_STOP_TIMEOUT_SECONDS, signal });
    } catch (error) {
      if (!signal.aborted) log.error({ guest: name }, `cannot stop the demoted guest: ${classify(error).message}`);
      throw error;
    }
  }
}
