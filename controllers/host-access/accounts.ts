import { CLUSTER_NAMESPACE_LABEL, hostAccountOf, MANAGERS } from "../../crds/index.ts";
import { apply, type KubeApi, NODES, remove, SERVICE_ACCOUNTS, type ServiceAccount } from "../../lib/kube/index.ts";
import { REPAIR_MS } from "../read-access.ts";
import { apart, type CacheSnapshot, type Controller } from "../runtime/index.ts";

interface Facts {
  readonly accounts: readonly ServiceAccount[];
  /** The missing accounts of the ClusterNodes whose Kubernetes Node has this cluster's label. */
  readonly due: readonly string[];
}

/**
 * Keeps a ServiceAccount for each host that is a Kubernetes node. It is created for a ClusterNode whose Node has the
 * cluster's label. Like the host's assignment, it outlasts a change of that label, and ends with the ClusterNode.
 */
export function accountsController(parts: {
  readonly client: Pick<KubeApi, "get" | "list">;
  readonly releaseNamespace: string;
}): Controller<never, Facts> {
  const { client, releaseNamespace } = parts;
  const accountsOf = ({ namespace, nodes }: CacheSnapshot) =>
    new Map(nodes.map(({ metadata: { name } }) => [hostAccountOf(namespace, name), name]));
  return {
    name: "host-accounts",
    // Nodes are not watched here. An agent reports as soon as its Node gets the label.
    reads: { nodes: (node) => (node === undefined ? "" : `${node.metadata.uid} ${node.status?.agent?.mode}`) },
    gather: {
      accounts: async ({ namespace }) => {
        const labelSelector = `${CLUSTER_NAMESPACE_LABEL}=${namespace}`;
        return (await client.list(SERVICE_ACCOUNTS, { namespace: releaseNamespace, labelSelector })).items;
      },
      due: async (snapshot, _, { accounts = [] }) => {
        const due = [];
        for (const [account, name] of accountsOf(snapshot)) {
          if (accounts.some(({ metadata }) => metadata.name === account)) continue;
          const labels = (await client.get(NODES, { name }))?.metadata.labels;
          if (labels?.[CLUSTER_NAMESPACE_LABEL] === snapshot.namespace) due.push(account);
        }
        return due;
      },
    },
    plan: (snapshot, _memory, _now, { accounts, due }) => {
      if (accounts === undefined) return { needs: ["accounts"] };
      if (due === undefined) return { needs: ["due"] };
      const wanted = accountsOf(snapshot);
      const labels = { [CLUSTER_NAMESPACE_LABEL]: snapshot.namespace };
      const accountFor = (name: string) => ({
        metadata: { namespace: releaseNamespace, name, labels },
        automountServiceAccountToken: false,
      });
      return {
        work: apart(
          ...due.map((name) => apply(SERVICE_ACCOUNTS, accountFor(name), MANAGERS.hostAccess)),
          ...accounts
            .filter(({ metadata }) => !wanted.has(metadata.name))
            .map((each) => remove(SERVICE_ACCOUNTS, each)),
        ),
        requeueAfterMs: wanted.size === 0 ? undefined : REPAIR_MS,
      };
    },
  };
}
