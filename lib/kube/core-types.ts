import type { KubeObject, ResourceType } from "./resource.ts";

/** The built-in Kubernetes kinds as JSON (times are strings), with only the fields that Quorate uses. */
export interface Lease extends KubeObject {
  spec?: {
    holderIdentity?: string;
    leaseDurationSeconds?: number;
    /** When the holder acquired the Lease, as a MicroTime: RFC 3339 with six fractional digits. */
    acquireTime?: string;
    renewTime?: string;
    leaseTransitions?: number;
  };
}

export interface ConfigMap extends KubeObject {
  data?: Record<string, string>;
  binaryData?: Record<string, string>;
}

export interface Secret extends KubeObject {
  type?: string;
  /** The Secret's values, in base64. */
  data?: Record<string, string>;
  /** Plain-text values for writing a Secret. The API server merges them into `data`, and never returns this field. */
  stringData?: Record<string, string>;
}

export interface ServiceAccount extends KubeObject {
  automountServiceAccountToken?: boolean;
}

export interface Namespace extends KubeObject {
  status?: { phase?: string };
}

export interface ObjectReference {
  apiVersion?: string;
  kind?: string;
  namespace?: string;
  name?: string;
  uid?: string;
  resourceVersion?: string;
}

export interface Event extends KubeObject {
  eventTime: string;
  reportingController: string;
  reportingInstance: string;
  action: string;
  reason: string;
  regarding: ObjectReference;
  related?: ObjectReference;
  note?: string;
  type: "Normal" | "Warning";
  series?: { count: number; lastObservedTime: string };
}

export interface KubeCondition {
  type: string;
  status: "True" | "False" | "Unknown";
  reason?: string;
  message?: string;
  lastTransitionTime?: string;
}

export interface Pod extends KubeObject {
  spec?: {
    nodeName?: string;
    serviceAccountName?: string;
    containers?: { name: string; image: string }[];
  };
  status?: {
    phase?: string;
    conditions?: KubeCondition[];
    containerStatuses?: { name: string; ready: boolean; restartCount: number; image: string }[];
  };
}

export interface Service extends KubeObject {
  spec?: { clusterIP?: string; ports?: { port: number }[] };
}

export interface Node extends KubeObject {
  spec?: { unschedulable?: boolean };
  status?: {
    conditions?: KubeCondition[];
    addresses?: { type: string; address: string }[];
    nodeInfo?: { systemUUID?: string };
  };
}

export interface CertificateSigningRequest extends KubeObject {
  spec: {
    /** The certificate signing request in PEM format, encoded as base64. */
    request: string;
    signerName: string;
    usages?: string[];
    expirationSeconds?: number;
    username?: string;
    groups?: string[];
  };
  status?: { certificate?: string; conditions?: KubeCondition[] };
}

export const LEASES: ResourceType<Lease> = {
  apiVersion: "coordination.k8s.io/v1",
  kind: "Lease",
  plural: "leases",
  namespaced: true,
};
export const CONFIG_MAPS: ResourceType<ConfigMap> = {
  apiVersion: "v1",
  kind: "ConfigMap",
  plural: "configmaps",
  namespaced: true,
};
export const SECRETS: ResourceType<Secret> = { apiVersion: "v1", kind: "Secret", plural: "secrets", namespaced: true };
export const SERVICE_ACCOUNTS: ResourceType<ServiceAccount> = {
  apiVersion: "v1",
  kind: "ServiceAccount",
  plural: "serviceaccounts",
  namespaced: true,
};
export const NAMESPACES: ResourceType<Namespace> = {
  apiVersion: "v1",
  kind: "Namespace",
  plural: "namespaces",
  namespaced: false,
};
export const EVENTS: ResourceType<Event> = {
  apiVersion: "events.k8s.io/v1",
  kind: "Event",
  plural: "events",
  namespaced: true,
};
export const PODS: ResourceType<Pod> = { apiVersion: "v1", kind: "Pod", plural: "pods", namespaced: true };
export const SERVICES: ResourceType<Service> = {
  apiVersion: "v1",
  kind: "Service",
  plural: "services",
  namespaced: true,
};
export const NODES: ResourceType<Node> = { apiVersion: "v1", kind: "Node", plural: "nodes", namespaced: false };
export const CERTIFICATE_SIGNING_REQUESTS: ResourceType<CertificateSigningRequest> = {
  apiVersion: "certificates.k8s.io/v1",
  kind: "CertificateSigningRequest",
  plural: "certificatesigningrequests",
  namespaced: false,
};
