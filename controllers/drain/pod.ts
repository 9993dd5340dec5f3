/**
 * The pod that stands for a host's guests in a drain. Kubernetes has no other sign of a drain than the eviction of
 * pods, and every tool that drains waits until the evicted pods are gone. So the eviction of this pod begins the
 * maintenance, and its finalizer makes the drain wait. The pod exits at once: a finished pod uses no resources, and is
 * evicted like any other.
 */
import type { Node, Pod, Written } from "../../lib/kube/index.ts";

export const FINALIZER = "quorate.dev/drain";
export const POD_PREFIX = "quorate-drain-";
export const POD_LABELS = { "app.kubernetes.io/name": "quorate", "app.kubernetes.io/component": "drain" };

/** The policy quorate-drain-pods of the chart admits nothing else. */
export function podFor({ metadata: { name, uid = "" } }: Node, namespace: string, image: string): Written<Pod> {
  // Without a controller, kubectl drain demands --force until the pod has finished.
  const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid, controller: true }];
  const container = {
    name: "drain",
    image,
    // The agent has pulled it.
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
  // On a cordoned Node, any removal of this pod counts as a drain.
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
