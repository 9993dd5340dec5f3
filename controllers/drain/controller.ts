import { CLUSTER_NAMESPACE_LABEL, CLUSTER_UID, COROSYNC_CONFIG, theCluster } from "../../crds/index.ts";
import type { QuorateError } from "../../lib/errors.ts";
import { ConflictError, NODES, PODS, parseKey, WatchCache, WorkQueue } from "../../lib/kube/index.ts";
import { type ClusterCaches, type ControllerParts, carryOut, type RunningController } from "../runtime/index.ts";
import { appearsDrained, type DrainSettings, planDrain } from "./plan.ts";
import { POD_LABELS, POD_PREFIX } from "./pod.ts";
import type { DrainObjects } from "./remaining.ts";

export type DrainParts = ControllerParts & DrainSettings & { readonly caches: ClusterCaches };

const SOON = { baseMs: 500, maxMs: 30_000 };

/**
 * Starts the controller that makes `kubectl drain` wait for a host's guests. It reconciles hosts, not namespaces, so it
 * has its own queue. It returns before Nodes and pods are listed, so that HA need not wait for them.
 */
export function runDrain(parts: DrainParts): RunningController {
  const { client, clock, caches, releaseNamespace } = parts;
  const log = parts.log.child({ controller: "drain" });
  const labelSelector = Object.entries(POD_LABELS)
    .map((label) => label.join("="))
    .join();
  const kubeNodes = new WatchCache({ client, clock, log, type: NODES, labelSelector: CLUSTER_NAMESPACE_LABEL });
  const pods = new WatchCache({ client, clock, log, type: PODS, namespace: releaseNamespace, labelSelector });
  const listed = Promise.all([kubeNodes.start(), pods.start()]);
  listed.catch(() => {});
  const nodesOf = (host: string) => caches.nodes.list().filter(({ metadata }) => metadata.name === host);
  const drained = new Set<string>();

  const reconcile = async (host: string, signal: AbortSignal) => {
    await listed;
    const known = { nodes: nodesOf(host), pod: pods.get(`${releaseNamespace}/${POD_PREFIX}${host}`) };
    let kubeNode = kubeNodes.get(host);
    // The drain pod's eviction may be seen before the Node's cordon, so read the Node uncached.
    if (kubeNode?.spec?.unschedulable !== true && appearsDrained(known))
      kubeNode = await client.get(NODES, { name: host }, { signal });
    const objectsOf = (namespace: string) => objectsIn(caches, namespace);
    const view = { ...known, kubeNode, objectsOf, drained, wallMs: clock.wallMs() };
    const { work, isDrained, requeueAfterMs } = planDrain(view, parts);
    if (isDrained) drained.add(host);
    else drained.delete(host);
    await carryOut(work, { ...parts, log }, signal);
    return requeueAfterMs === undefined ? undefined : { requeueAfterMs: requeueAfterMs };
  };
  const onError = (host: string, error: QuorateError) => {
    if (error.class === "transient" || error instanceof ConflictError || !pods.synced) return;
    const note = `kubectl drain may not wait for the guests of ${host}: ${error.message}`;
    for (const regarding of nodesOf(host))
      parts.events?.event({ regarding, type: "Warning", reason: "DrainNotGuarded", action: "Drain", note });
  };
  const retry = { transient: SOON, environment: SOON, user: SOON };
  const queue = new WorkQueue({ name: "drain", clock, log, reconcile, retry, onError });
  const subscriptions = [
    kubeNodes.subscribe((key) => queue.add(key)),
    pods.subscribe((key) => queue.add(parseKey(key).name.slice(POD_PREFIX.length))),
    caches.nodes.subscribe((key) => queue.add(parseKey(key).name)),
  ];
  return {
    stop: async () => {
      for (const end of subscriptions) end();
      await Promise.all([queue.stop(), kubeNodes.stop(), pods.stop()]);
    },
  };
}

function objectsIn(caches: ClusterCaches, namespace: string): DrainObjects {
  const clusters = caches.clusters.list(namespace);
  const followed = caches.configMaps.get(`${namespace}/${COROSYNC_CONFIG}`)?.data?.[CLUSTER_UID];
  // Prefer the Cluster that published corosync.conf. A recreated one has not done so yet, but has guests to drain too.
  const cluster = theCluster(clusters, followed) ?? theCluster(clusters, undefined);
  return {
    cluster,
    nodes: caches.nodes.list(namespace),
    guests: caches.guests.list(namespace),
    resources: caches.resources.list(namespace),
    groups: caches.groups.list(namespace),
    rules: caches.rules.list(namespace),
    jobs: caches.jobs.list(namespace),
    inventories: caches.inventories.list(namespace),
    migrations: caches.migrations.list(namespace),
    leases: caches.leases.list(namespace),
  };
}
