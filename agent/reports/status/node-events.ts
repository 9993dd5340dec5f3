import type { ClusterNode, ClusterNodeStatus } from "../../../crds/index.ts";
import type { EventRecorder } from "../../../lib/kube/index.ts";
import type { Collaborators, ContextOf } from "../../context.ts";
import type { ResetWatch } from "./reset-watch.ts";

export interface NodeEventsOptions {
  readonly events: Pick<EventRecorder, "event">;
  readonly reset: Pick<ResetWatch, "resetOf">;
  readonly self: () => ClusterNode | undefined;
}

/**
 * Emits Kubernetes events when the host was reset, a storage has failed, or the agent's client certificate expires
 * soon. It compares the new ClusterNode.status with the stored one, so a restarted agent repeats no event.
 */
export class NodeEvents {
  readonly #options: NodeEventsOptions;

  constructor(context: ContextOf<NodeEventsOptions>, collaborators: Collaborators<NodeEventsOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  tell(before: ClusterNodeStatus | undefined, now: ClusterNodeStatus): void {
    const { events, reset, self } = this.#options;
    const regarding = self();
    if (regarding === undefined) return;
    const note = reset.resetOf(regarding.metadata.name, before, now.agent?.bootId ?? "");
    if (note !== undefined)
      events.event({ regarding, type: "Warning", reason: "HostWasReset", action: "Report", note });
    const [was, storages] = [before, now].map((status) =>
      status?.conditions?.find(({ type }) => type === "StoragesAvailable"),
    );
    if (storages?.status === "False" && storages.message !== was?.message)
      events.event({ regarding, type: "Warning", reason: "StorageFailed", action: "Report", note: storages.message });
    const clientCertificate = signInOf(now);
    if (
      clientCertificate !== undefined &&
      clientCertificate.status !== "True" &&
      clientCertificate.reason !== signInOf(before)?.reason
    )
      events.event({
        regarding,
        type: "Warning",
        reason: `SignIn${clientCertificate.reason}`,
        action: "Report",
        note: clientCertificate.message,
      });
  }
}

function signInOf(status: ClusterNodeStatus | undefined) {
  return status?.conditions?.find(({ type }) => type === "SignInLasts");
}
