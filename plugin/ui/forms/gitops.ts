import type { KubeObject } from "../../../lib/kube/index.ts";

/** A warning if Argo CD, Flux or Helm manages the object. Helm is checked last, as the others also install charts. */
export function gitOpsWarning({ kind, metadata }: KubeObject): string | undefined {
  const { name, labels = {}, annotations = {} } = metadata;
  const synced = (tool: string, source: string) =>
    `${tool} manages ${kind} ${name} (${source}), and can revert this change at its next sync. Commit the YAML to Git instead.`;
  const application =
    annotations["argocd.argoproj.io/tracking-id"]?.split(":")[0] ?? labels["argocd.argoproj.io/instance"];
  const kustomization = labels["kustomize.toolkit.fluxcd.io/name"];
  const helmRelease = labels["helm.toolkit.fluxcd.io/name"];
  const release = annotations["meta.helm.sh/release-name"];
  const instance = labels["app.kubernetes.io/instance"];
  if (application !== undefined) return synced("Argo CD", `application ${application}`);
  if (kustomization !== undefined) return synced("Flux", `Kustomization ${kustomization}`);
  if (helmRelease !== undefined) return synced("Flux", `HelmRelease ${helmRelease}`);
  if (release !== undefined)
    return `Helm manages ${kind} ${name} (release ${release}), and can revert this change at the next upgrade. Change the chart or its values instead.`;
  // Argo CD, Helm charts and other tools all set the label `app.kubernetes.io/instance`, so the warning has to guess.
  return instance === undefined ? undefined : synced("Argo CD or Helm probably", `instance ${instance}`);
}
