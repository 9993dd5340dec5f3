import { type ClusterNode, rebootRequestedAt, wantsMaintenance, whyQuorumNeeds } from "../../../crds/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { EventRecorder } from "../../../lib/kube/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { CorosyncObserver } from "../../cluster/corosync/index.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";

export interface RebootParts extends Pick<NodeContext, "host" | "clock"> {
  readonly caches: Pick<NodeCaches, "self" | "nodes" | "readable">;
  readonly corosync: Pick<CorosyncObserver, "quorum" | "quorate">;
  readonly guests: { here(): readonly string[] };
  readonly events: Pick<EventRecorder, "event">;
}

/** How long a ClusterNode's reboot request is valid, so that an old manifest or backup reboots no host. */
const VALID_MS = 60_000;

/** Reboots the host when its ClusterNode requests that, unless guests run on it or quorum needs its vote. */
export class Reboots {
  readonly #parts: RebootParts;
  readonly #bootId: string;
  /** The timestamp of the last reboot request that was executed or refused, so that it is handled only once. */
  #answered: number | undefined;

  constructor(context: ContextOf<RebootParts>, collaborators: Collaborators<RebootParts>, bootId: string) {
    this.#parts = { ...context, ...collaborators };
    this.#bootId = bootId;
  }

  /** Carries out or refuses a new reboot request. Does no I/O otherwise. */
  async reconcile(): Promise<void> {
    const { caches, events, host } = this.#parts;
    const self = caches.self();
    const requestedAt = self && rebootRequestedAt(self, this.#bootId);
    if (self === undefined || requestedAt === undefined || requestedAt === this.#answered || !caches.readable) return;
    this.#answered = requestedAt;
    const about = { regarding: self, action: "Reboot" };
    const refuse = (why: string) =>
      events.event({ ...about, type: "Warning", reason: "RebootRefused", note: `the host does not reboot: ${why}` });
    const objection = this.#objection(self, requestedAt);
    if (objection !== undefined) return refuse(objection);
    events.event({ ...about, type: "Normal", reason: "Rebooting", note: "the host reboots, as requested" });
    await host.run("systemctl", ["reboot"], { timeoutMs: 60_000 }).catch((error) => refuse(classify(error).message));
  }

  #objection(self: ClusterNode, requestedAt: number): string | undefined {
    const { caches, clock, corosync, guests } = this.#parts;
    if (Math.abs(clock.wallMs() - requestedAt) > VALID_MS) return "the request has expired";
    if (!wantsMaintenance(self)) return "it is not in maintenance";
    if (guests.here().length > 0) return `guests run on it: ${guests.here().join(", ")}`;
    const votes = corosync.quorum?.state === "Running" ? corosync.quorum.votes : { total: 0, needed: 1 };
    const quorum = { quorate: corosync.quorate(), totalVotes: votes.total, neededVotes: votes.needed };
    return whyQuorumNeeds(self, { nodes: caches.nodes(), quorum, wallMs: clock.wallMs() });
  }
}
