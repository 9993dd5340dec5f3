import {
  byAge,
  CLUSTER_NAMESPACE_LABEL,
  CLUSTER_NODES,
  type ClusterNode,
  conditionOf,
  type Finding,
  findCondition,
  HOST_ASSIGNED,
  nodeLeaseName,
} from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import { type KubeApi, LEASES, NODES, rfc3339 } from "../../../lib/kube/index.ts";
import type { Logger } from "../../../lib/log.ts";
import { writeStatus } from "../../runtime/index.ts";
import { assignHost, type Refusal } from "./assign.ts";

export interface HostAssignmentOptions {
  readonly client: Pick<KubeApi, "get" | "list" | "apply" | "applyStatus">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly node: string;
  /** The namespace in the agent's configuration. Default: the Node's label `quorate.dev/cluster-namespace`. */
  readonly configured: string | undefined;
  /** Returns the ClusterNodes, of all namespaces, that have this host's name. */
  readonly nodes: () => readonly ClusterNode[];
}

const FIELD_MANAGER = "quorate-agent-assignment";
/** How often a host without a ClusterNode checks for one with its short name, such as `n1` for `n1.example.com`. */
const OTHER_NAME_EVERY_MS = 60_000;

/**
 * Finds the cluster that this host serves. ClusterNodes with the host's name in other namespaces get a HostAssigned
 * condition with the reason why they are not served.
 */
export class HostAssignment {
  readonly #options: HostAssignmentOptions;
  #given: string | undefined;
  #logged = "";
  #namesSeenAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: HostAssignmentOptions) {
    this.#options = options;
  }

  /** The ClusterNode that this host should serve, if any. @throws ApiError if the API server is unreachable */
  async choose(): Promise<ClusterNode | undefined> {
    const { client, node, nodes } = this.#options;
    const found = [...nodes()].sort(byAge);
    if (found.length === 0) {
      await this.#reportOtherName();
      return undefined;
    }
    const namespaces = found.map(({ metadata }) => metadata.namespace ?? "");
    this.#given = await this.#givenNamespace();
    const held: string[] = [];
    for (const namespace of namespaces) {
      if ((await client.get(LEASES, { namespace, name: nodeLeaseName(node) })) !== undefined) held.push(namespace);
    }
    const { serves } = assignHost({ node, namespaces, given: this.#given, held });
    await this.tell(serves);
    return found.find(({ metadata }) => metadata.namespace === serves);
  }

  /**
   * Updates the HostAssigned condition of the ClusterNodes named like this host. Never throws: the host serves its
   * cluster even if a write fails.
   * @param serves the namespace of the cluster that this host belongs to
   */
  async tell(serves: string | undefined): Promise<void> {
    const { node, nodes, log, configured } = this.#options;
    const found = [...nodes()].sort(byAge);
    const namespaces = found.map(({ metadata }) => metadata.namespace ?? "");
    const held = serves === undefined ? [] : [serves];
    const { refused } = assignHost({ node, namespaces, given: this.#given, held });
    const refusals = refused.map(({ message }) => message).join("; ");
    if (refusals !== this.#logged && refusals !== "") log.warn(refusals);
    this.#logged = refusals;
    try {
      // If the agent is configured for one namespace, do not update ClusterNodes in other namespaces. They may have
      // this host's name, but stand for different hosts.
      const isOurs = ({ namespace = "" }: { readonly namespace?: string }) =>
        configured === undefined || configured === namespace;
      for (const object of found.filter(({ metadata }) => isOurs(metadata)))
        await this.#write(object, findingFor(object, node, refused.filter(isOurs)));
    } catch (error) {
      log.warn({ err: classify(error).message }, `the condition ${HOST_ASSIGNED} could not be written`);
    }
  }

  async #givenNamespace(): Promise<string | undefined> {
    const { client, node, configured } = this.#options;
    return configured ?? (await client.get(NODES, { name: node }))?.metadata.labels?.[CLUSTER_NAMESPACE_LABEL];
  }

  /** Warns if a ClusterNode matches only this host's short name, such as `n1` for `n1.example.com`. */
  async #reportOtherName(): Promise<void> {
    const { client, clock, node, log } = this.#options;
    if (clock.elapsedMs() - this.#namesSeenAtMs < OTHER_NAME_EVERY_MS) return;
    this.#namesSeenAtMs = clock.elapsedMs();
    const namespace = await this.#givenNamespace();
    if (namespace === undefined) return;
    const { items } = await client.list(CLUSTER_NODES, { namespace });
    const shortOf = (name: string) => name.split(".", 1)[0];
    const meant = items.find(({ metadata }) => shortOf(metadata.name) === shortOf(node))?.metadata.name;
    if (meant !== undefined)
      log.warn(
        { reason: "OtherName" },
        `this host is "${node}", and namespace "${namespace}" has a ClusterNode "${meant}" instead; delete that one, and apply one named "${node}"`,
      );
  }

  async #write(object: ClusterNode, finding: Finding): Promise<void> {
    const { clock } = this.#options;
    const before = findCondition(object, HOST_ASSIGNED);
    if (before === undefined && finding.reason === HOST_ASSIGNED) return;
    if (before?.status === finding.status && before.message === finding.message) return;
    const condition = conditionOf(finding, object.status?.conditions, undefined, rfc3339(clock.wallMs()));
    const status = { conditions: [condition] };
    await writeStatus(this.#options, CLUSTER_NODES, object, status, { manager: FIELD_MANAGER });
  }
}

/** The ClusterNode's HostAssigned condition. */
function findingFor({ metadata: { namespace } }: ClusterNode, node: string, refused: readonly Refusal[]): Finding {
  const type = HOST_ASSIGNED;
  const refusal = refused.find((each) => each.namespace === namespace);
  if (refusal !== undefined) return { type, status: "False", reason: refusal.reason, message: refusal.message };
  const serves = `host ${node} serves this cluster`;
  if (refused.length === 0) return { type, status: "True", reason: HOST_ASSIGNED, message: serves };
  const others = refused.map((each) => `"${each.namespace}"`).join(", ");
  const message = `${serves}. There is a ClusterNode "${node}" in namespace ${others}, too, which does not get the host; delete the one that is wrong`;
  return { type, status: "True", reason: "HostClaimedElsewhere", message };
}
