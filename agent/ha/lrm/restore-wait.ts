import { formatBeat } from "../../../crds/index.ts";
import type { KubeApi } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { readNodeLeases } from "./node-leases.ts";
import { type ReturnFacts, returnWaitsFor } from "./step/index.ts";

export interface RestoreWaitOptions extends Pick<NodeContext, "namespace" | "clock" | "log"> {
  readonly client: Pick<KubeApi, "list">;
  /** The other nodes that this host's corosync has as members. */
  readonly members: () => readonly string[];
  /** Reloads the watch caches after an etcd restore, so that the host's ledger is compared with the restored Guests. */
  readonly reread: () => Promise<void>;
  /** The Cluster's StoreWentBack condition: True while the controllers correct the objects after an etcd restore. */
  readonly condition: () => ReturnFacts["condition"] | undefined;
}

const POLL_MS = 2_000;

/** Determines when the agent may resume after an etcd restore. */
export class RestoreWait {
  readonly #options: RestoreWaitOptions;
  #since: string | undefined;
  #sawTrue = false;
  #beatsThen: ReadonlyMap<string, string> = new Map();
  #polledAt = Number.NEGATIVE_INFINITY;
  #lastLogged: string | undefined;

  constructor(options: RestoreWaitOptions) {
    this.#options = options;
  }

  /** Whether the agent may act again after the etcd restore that it detected at `since`. @throws ApiError */
  async mayResume(since: string): Promise<boolean> {
    const { client, namespace, clock, log, members, condition } = this.#options;
    const isNew = since !== this.#since;
    // The cached condition may still be that of an earlier restore.
    if (isNew) await this.#options.reread();
    const shown = condition();
    this.#sawTrue = (!isNew && this.#sawTrue) || shown?.status === "True";
    const now = clock.elapsedMs();
    if (!isNew && now - this.#polledAt < POLL_MS) return false;
    this.#polledAt = now;
    const beats = new Map(
      (await readNodeLeases(client, namespace)).flatMap(({ node, beat }) =>
        beat === undefined ? [] : [[node, formatBeat(beat)] as const],
      ),
    );
    if (isNew) {
      this.#since = since;
      this.#beatsThen = beats;
      this.#lastLogged = undefined;
      log.error({ since }, "etcd was restored: nothing is started or stopped here until the cluster has settled");
    }
    const waitsFor = returnWaitsFor({
      since,
      sawTrue: this.#sawTrue,
      ...(shown === undefined ? {} : { condition: shown }),
      members: members(),
      beatsThen: this.#beatsThen,
      beatsNow: beats,
    });
    if (waitsFor !== this.#lastLogged) log.warn({ since }, waitsFor ?? "the cluster has settled: this node resumes");
    this.#lastLogged = waitsFor;
    return waitsFor === undefined;
  }
}
