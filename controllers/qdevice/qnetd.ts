import type { Clock } from "../../lib/clock.ts";
import { type KubeApi, PODS, type Pod, remove, SERVICES, type Write } from "../../lib/kube/index.ts";

/** The Helm chart's Service for corosync-qnetd, the server that provides a tie-breaking vote. */
const SERVICE = "quorate-qnetd";
/** The only pod of corosync-qnetd's StatefulSet. */
const POD = "quorate-qnetd-0";
/** How long the state of corosync-qnetd's Service and pod is cached. */
const TTL_MS = 5_000;

/** The corosync-qnetd that the chart runs in Kubernetes. */
export interface Qnetd {
  /** The Service's cluster IP. Absent if qnetd is not installed. */
  readonly address?: string;
  readonly port?: number;
  /** The Kubernetes node that runs the corosync-qnetd pod. */
  readonly nodeName?: string;
  /** Why corosync-qnetd is unavailable, with the remedy. */
  readonly problem?: string;
  /** The write that gracefully deletes the corosync-qnetd pod, so that Kubernetes reschedules it. */
  readonly restart?: Write;
}

export class QnetdObserver {
  readonly #client: Pick<KubeApi, "get">;
  readonly #namespace: string;
  readonly #clock: Clock;
  #known: { readonly qnetd: Qnetd; readonly untilMs: number } | undefined;

  /** @param namespace the namespace of Quorate's Helm release, where corosync-qnetd runs */
  constructor(client: Pick<KubeApi, "get">, namespace: string, clock: Clock) {
    this.#client = client;
    this.#namespace = namespace;
    this.#clock = clock;
  }

  async observe(): Promise<Qnetd> {
    const now = this.#clock.elapsedMs();
    if (this.#known === undefined || this.#known.untilMs <= now) {
      const namespace = this.#namespace;
      const service = await this.#client.get(SERVICES, { namespace, name: SERVICE });
      const pod = await this.#client.get(PODS, { namespace, name: POD });
      const { clusterIP: address, ports: [{ port } = {}] = [] } = service?.spec ?? {};
      const qnetd =
        address === undefined || port === undefined ? ABSENT : { address, port, ...stateOf(pod, namespace) };
      this.#known = { qnetd, untilMs: now + TTL_MS };
    }
    return this.#known.qnetd;
  }
}

const ABSENT: Qnetd = {
  problem:
    "no corosync-qnetd is installed in Kubernetes; upgrade the chart with --set qnetd.enabled=true (docs/how-to/two-hosts.md)",
};

function stateOf(pod: Pod | undefined, namespace: string): Pick<Qnetd, "nodeName" | "problem" | "restart"> {
  const conditionOf = (name: string) => pod?.status?.conditions?.find(({ type }) => type === name);
  const nodeName = pod?.spec?.nodeName;
  const problem = (why: string) => ({ problem: `corosync-qnetd does not run in Kubernetes: ${why}` });
  if (pod === undefined) return problem("it is being started");
  if (conditionOf("Ready")?.status === "True" && nodeName !== undefined)
    return { nodeName, ...(pod.metadata.deletionTimestamp === undefined ? { restart: remove(PODS, pod) } : {}) };
  const unplaced = conditionOf("PodScheduled");
  if (unplaced?.status === "False")
    return problem(`it needs a Kubernetes node that is not a host of a cluster, but found none (${unplaced.message})`);
  if (pod.metadata.deletionTimestamp !== undefined)
    return problem(
      `node ${nodeName} has not confirmed that it has stopped; while it may still run there, no other is started. When that node is certainly off: kubectl -n ${namespace} delete pod ${POD} --force`,
    );
  return problem(`see kubectl -n ${namespace} describe pod ${POD}`);
}
