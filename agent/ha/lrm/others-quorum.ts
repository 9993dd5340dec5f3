import {
  BEAT_ANNOTATION,
  isAgentOf,
  MEMBERSHIP_ANNOTATION,
  nodeOfLease,
  parseNodeMembership,
} from "../../../crds/index.ts";
import { describeConf, readConf } from "../../../lib/corosync/conf/index.ts";
import { type KubeApi, LEASES, type Lease, leaseHolder } from "../../../lib/kube/index.ts";
import { readPublished } from "../../cluster/membership/index.ts";
import type { NodeContext } from "../../context.ts";
import { isReplaced, observePeers, type PeerMembership, type Replacement } from "./step/index.ts";

/** How long after its publication a new corosync key can explain a loss of quorum. */
const KEY_SWITCH_MS = 60_000;

export interface OthersQuorumOptions extends Pick<NodeContext, "node" | "namespace" | "clock" | "caches"> {
  readonly client: Pick<KubeApi, "list">;
  /** Whether this host's corosync responds. */
  readonly answers: () => boolean;
}

/** Determines whether the other hosts have quorum without this one. Polled while this host has no quorum. */
export class OthersQuorum {
  readonly #options: OthersQuorumOptions;
  #known: Replacement | undefined;

  constructor(options: OthersQuorumOptions) {
    this.#options = options;
  }

  /**
   * Whether the other hosts' Leases show that they have stable quorum without this host. @throws ApiError
   * @param isNewLoss this host had quorum since the last call, so earlier reads of the Leases are discarded
   */
  async continuesWithoutThisHost(isNewLoss: boolean): Promise<boolean> {
    const { client, namespace, node, clock, answers } = this.#options;
    const { items } = await client.list(LEASES, { namespace });
    this.#known = observePeers(isNewLoss ? undefined : this.#known, peerReportsIn(items, node), clock.elapsedMs());
    return isReplaced(this.#known, answers(), this.#mayReconnect());
  }

  /** Whether the published configuration may reconnect this host: by a temporary link, or by a key that just changed. */
  #mayReconnect(): boolean {
    const { caches, clock, node } = this.#options;
    const config = caches.corosyncConfig();
    if (config === undefined) return false;
    const declared = caches.cluster()?.spec.links.map(({ number }, index) => number ?? index);
    const ageMs = clock.elapsedMs() - (caches.corosyncConfigChangedAtMs() ?? -Infinity);
    try {
      const { conf, version, key } = readPublished(config, node, false);
      // Each corosync drops the old key without waiting for the others, so a slow one is cut off until it reloads.
      if (key?.configVersion === version && ageMs < KEY_SWITCH_MS) return true;
      return describeConf(readConf(conf)).links.some(({ number }) => declared?.includes(number) === false);
    } catch {
      // No host loads an invalid configuration.
      return false;
    }
  }
}

function peerReportsIn(leases: readonly Lease[], node: string): PeerMembership[] {
  return leases.flatMap((lease) => {
    const peer = nodeOfLease(lease.metadata.name);
    if (peer === undefined || peer === node || !isAgentOf(peer, leaseHolder(lease))) return [];
    const { [BEAT_ANNOTATION]: beat = "", [MEMBERSHIP_ANNOTATION]: annotation } = lease.metadata.annotations ?? {};
    const report = parseNodeMembership(annotation);
    if (report?.quorate !== true || report.names === undefined) return [{ node: peer, beat }];
    return [{ node: peer, beat, membership: report.names.includes(node) ? "with this host" : "without this host" }];
  });
}
