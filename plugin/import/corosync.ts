import {
  type CorosyncConfig,
  type ForeignCluster,
  objectName,
  parseCorosync,
  readForeignCluster,
  SCHED_RR_ANNOTATION,
} from "../../controllers/membership/index.ts";
import { API_VERSION, CLUSTER_NODES, type ClusterNode, toYaml } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeApi } from "../../lib/kube/index.ts";

export interface Proposal {
  /** The proposed Cluster and ClusterNodes as YAML. Its comments list what applying it would change on the hosts. */
  readonly manifests: string;
  readonly next: string;
}

/**
 * Proposes the objects for an existing corosync cluster, from the configuration its hosts report. Changes nothing.
 * @throws QuorateError NothingToAdopt; NotSupported, listing all obstacles
 */
export async function proposeImport(client: Pick<KubeApi, "list">, namespace: string): Promise<Proposal> {
  const { items } = await client.list(CLUSTER_NODES, { namespace });
  const { cluster, config, hosts } = oneCluster(items, namespace);
  const changes = cluster.differences.map((line) => `#   ${line}`).join("\n");
  const objects = [clusterOf(config, namespace), ...config.nodes.map((node) => nodeOf(node, namespace))];
  return {
    manifests:
      `# Cluster "${cluster.clusterName}" as ${hosts.join(", ")} run${hosts.length === 1 ? "s" : ""} it, version ${cluster.version}.\n` +
      `# With your consent (kubectl quorate adopt), each host loads these changes while corosync runs, and keeps its file as\n` +
      `# /etc/corosync/corosync.conf.before-quorate. Settings with - alone are in force no more.\n${changes}\n` +
      objects.map((object) => toYaml(object)).join("---\n"),
    next:
      `Nothing is changed. Read the manifests, add spec.storages, and apply them. Then kubectl quorate status -n ${namespace} says what is ` +
      `missing, such as an agent, and last: kubectl quorate adopt -n ${namespace}` +
      (cluster.qnetd === undefined
        ? ""
        : `\nThe QDevice at ${cluster.qnetd} gives no vote from then on, until the Cluster has it in spec.qdevice (docs/how-to/two-hosts.md).`),
  };
}

/** The existing, non-Quorate corosync cluster that the hosts report. Throws if there is none, or if they disagree. */
function oneCluster(
  nodes: readonly ClusterNode[],
  namespace: string,
): { cluster: ForeignCluster; config: CorosyncConfig; hosts: string[] } {
  const found = nodes.flatMap(({ metadata: { name }, status }) => {
    const text = status?.found?.corosyncConf;
    const cluster = text === undefined || parseCorosync(text) !== undefined ? undefined : readForeignCluster(text);
    return cluster === undefined ? [] : [{ host: name, cluster }];
  });
  const [first, ...others] = found;
  if (first === undefined)
    throw new QuorateError(
      "NothingToAdopt",
      `no agent of namespace "${namespace}" reports a corosync cluster that others made and named; apply a ClusterNode for one of its hosts, and let its agent run there (docs/how-to/import-corosync.md)`,
    );
  const { cluster } = first;
  const odd = others.find((other) => JSON.stringify(other.cluster) !== JSON.stringify(cluster));
  if (odd !== undefined)
    throw new QuorateError(
      "NotSupported",
      `${first.host} and ${odd.host} have different configurations; give all hosts the same /etc/corosync/corosync.conf, and load it with corosync-cfgtool -R. If they are of two clusters, use a namespace for each`,
    );
  if (cluster.config === undefined)
    throw new QuorateError(
      "NotSupported",
      `cluster "${cluster.clusterName}" cannot be taken over while it runs:\n${cluster.obstacles.map((each) => `- ${each}`).join("\n")}`,
    );
  return { cluster, config: cluster.config, hosts: found.map(({ host }) => host) };
}

function clusterOf(config: CorosyncConfig, namespace: string): object {
  const { clusterName, tokenMilliseconds, links, realtime } = config;
  const name = objectName(clusterName);
  return {
    apiVersion: API_VERSION,
    kind: "Cluster",
    metadata: {
      name,
      namespace,
      ...(realtime ? {} : { annotations: { [SCHED_RR_ANNOTATION]: "no" } }),
    },
    spec: {
      ...(name === clusterName ? {} : { clusterName }),
      links: links.map(({ number, priority }) => ({ number, priority })),
      crypto: { cipher: config.cipher.toUpperCase(), hash: config.hash.toUpperCase() },
      tokenMilliseconds: Math.min(Math.max(tokenMilliseconds, 1000), 60_000),
    },
  };
}

function nodeOf({ name, nodeId, votes, addresses }: CorosyncConfig["nodes"][number], namespace: string): object {
  return {
    apiVersion: API_VERSION,
    kind: "ClusterNode",
    metadata: { name, namespace },
    spec: { nodeId, votes, links: addresses.map(({ link, address }) => ({ number: link, address })) },
  };
}
