import { join } from "node:path";
import type { ToolName } from "../../../../e2e/tools/index.ts";

/** Where the servers listen. Defaults put everything on loopback of this machine. */
export interface Network {
  /** Put before every server's command line and every kubectl's, such as `["ip", "netns", "exec", "lab"]`. */
  commandPrefix: readonly string[];
  /** The address on which the API server listens. */
  bindAddress: string;
  /** The address at which kubeconfigs and pods reach the API server. */
  advertiseAddress: string;
  /** More addresses or names in the API server's certificate. */
  subjectAltNames: readonly string[];
  apiPort: number;
  etcdPort: number;
  serviceCidr: string;
}

/** Files of a control plane inside its folder. */
export function layout(folder: string) {
  return {
    record: join(folder, "record.json"),
    kubeconfig: join(folder, "kubeconfig"),
    etcdData: join(folder, "etcd"),
    kubectlCache: join(folder, "kubectl-cache"),
    kubeconfigs: join(folder, "kubeconfigs"),
    log: (server: string) => join(folder, `${server}.log`),
    certificate: (name: string) => join(folder, "pki", `${name}.crt`),
    key: (name: string) => join(folder, "pki", `${name}.key`),
    serviceAccountPublicKey: join(folder, "pki", "service-account.pub"),
    auditPolicy: join(folder, "audit-policy.yaml"),
    /** One line of JSON for each completed request. */
    auditLog: join(folder, "audit.log"),
  };
}

export type ServerName = "etcd" | "kube-apiserver" | "kube-controller-manager" | "kube-scheduler";

/** The servers of a control plane, in start order. */
export function serverNames(cluster: boolean): ServerName[] {
  return cluster ? ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"] : ["etcd", "kube-apiserver"];
}

export function toolNames(cluster: boolean): ToolName[] {
  return [...serverNames(cluster), "kubectl"];
}

/** What the API server writes of each request into its audit log: who asked for what, and the answer's code. */
export const AUDIT_POLICY = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived, ResponseStarted]
omitManagedFields: true
rules: [{ level: Metadata }]
`;

/** The arguments of a server whose files lie in `folder`. @param audit the API server writes its audit log */
export function serverArguments(server: ServerName, folder: string, network: Network, audit = false): string[] {
  const files = layout(folder);
  const etcdUrl = `http://127.0.0.1:${network.etcdPort}`;
  switch (server) {
    case "etcd":
      return flags({
        "data-dir": files.etcdData,
        "listen-client-urls": etcdUrl,
        "advertise-client-urls": etcdUrl,
        "listen-peer-urls": "http://127.0.0.1:0",
        "unsafe-no-fsync": "true",
      });
    case "kube-apiserver":
      return flags({
        "etcd-servers": etcdUrl,
        "bind-address": network.bindAddress,
        "advertise-address": network.advertiseAddress,
        "secure-port": String(network.apiPort),
        "tls-cert-file": files.certificate("kube-apiserver"),
        "tls-private-key-file": files.key("kube-apiserver"),
        "client-ca-file": files.certificate("ca"),
        "kubelet-client-certificate": files.certificate("admin"),
        "kubelet-client-key": files.key("admin"),
        "kubelet-preferred-address-types": "InternalIP",
        "service-account-issuer": "https://kubernetes.default.svc",
        "service-account-key-file": files.serviceAccountPublicKey,
        "service-account-signing-key-file": files.key("service-account"),
        "service-cluster-ip-range": network.serviceCidr,
        "authorization-mode": "Node,RBAC",
        "enable-admission-plugins": "NodeRestriction",
        "allow-privileged": "true",
        // A loopback address is refused as an endpoint of the Service "kubernetes"; nothing in a pod could use it
        // anyway.
        ...(isLoopback(network.advertiseAddress) ? { "endpoint-reconciler-type": "none" } : {}),
        ...(audit ? { "audit-policy-file": files.auditPolicy, "audit-log-path": files.auditLog } : {}),
      });
    case "kube-controller-manager":
      return flags({
        kubeconfig: files.kubeconfig,
        "service-account-private-key-file": files.key("service-account"),
        "root-ca-file": files.certificate("ca"),
        "cluster-signing-cert-file": files.certificate("ca"),
        "cluster-signing-key-file": files.key("ca"),
        "use-service-account-credentials": "true",
        "leader-elect": "false",
        "secure-port": "0",
      });
    case "kube-scheduler":
      return flags({ kubeconfig: files.kubeconfig, "leader-elect": "false", "secure-port": "0" });
  }
}

/** MutatingAdmissionPolicy is beta, and off by default, in Kubernetes 1.34 and 1.35. */
export function flagsOfVersion(minor: number): string[] {
  if (minor !== 34 && minor !== 35) return [];
  return flags({
    "feature-gates": "MutatingAdmissionPolicy=true",
    "runtime-config": "admissionregistration.k8s.io/v1beta1=true",
  });
}

export function isLoopback(address: string): boolean {
  return address === "::1" || address.startsWith("127.");
}

function flags(values: Record<string, string>): string[] {
  return Object.entries(values).map(([name, value]) => `--${name}=${value}`);
}
