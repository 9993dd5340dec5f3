/**
 * The placeholder pod that represents a host's guests to `kubectl drain`. A drain is visible only as the eviction of
 * pods, and it waits until they are gone. So evicting this pod starts the host's maintenance, and the pod's finalizer
 * delays the drain until the guests have left. The pod exits at once: a finished pod uses no resources, but is still
 * evicted.
 */
import type { Node, Pod, Written } from "../../lib/kube/index.ts";

export const FINALIZER = "quorate.dev/drain";
export const POD_PREFIX = "quorate-drain-";
export const POD_LABELS = { "app.kubernetes.io/name": "quorate", "app.kubernetes.io/component": "drain" };

/** The placeholder pod that makes a drain wait for a host's guests. Must match admission policy quorate-drain-pods. */
export function podFor({ metadata: { name, uid = "" } }: Node, namespace: string, image: string): Written<Pod> {
  // Make the Node the pod's owner: kubectl drain demands --force for an unfinished pod that has no controller.
  const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid, controller: true }];
  const container = {
    name: "drain",
    image,
    // The placeholder pod uses the agent's image, which is already on the host.
    imagePullPolicy: "IfNotPresent",
    args: ["--help"],
    resources: { requests: { cpu: "1m", memory: "16Mi" }, limits: { memory: "128Mi" } },
    securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: ["ALL"] } },
  };
  const spec = {
    nodeName: name,
    serviceAccountName: "quorate-drain",
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    restartPolicy: "Never",
    // The pod disappears as soon as its finalizer is removed, even if the kubelet is down.
    terminationGracePeriodSeconds: 0,
    tolerations: [{ operator: "Exists" }],
    securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: "RuntimeDefault" } },
    containers: [container],
  };
  // Keep the descheduler away: on a cordoned Node, any eviction of this pod would be taken for a drain.
  const annotations = { "descheduler.alpha.kubernetes.io/prefer-no-eviction": "true" };
  const metadata = {
    name: POD_PREFIX + name,
    namespace,
    labels: POD_LABELS,
    annotations,
    finalizers: [FINALIZER],
    ownerReferences,
  };
  return { metadata, spec };
}
