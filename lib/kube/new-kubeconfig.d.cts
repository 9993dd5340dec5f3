import type { KubeConfig } from "./kubeconfig.ts";

export function newKubeConfig(): KubeConfig;
