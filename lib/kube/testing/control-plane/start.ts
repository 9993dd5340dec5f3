import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import {
  ensureBinaries,
  identifyProcess,
  kubernetesMinor,
  type ProcessIdentity,
  type Progress,
  whyNotAvailable,
} from "../../../../e2e/tools/index.ts";
import { QuorateError } from "../../../errors.ts";
import { type ControlPlane, LocalControlPlane } from "./control-plane.ts";
import { useExistingCluster } from "./existing.ts";
import { writeKubeconfig } from "./kubeconfig.ts";
import { createAuthority, createSigningKey, issueClientCertificate, issueServerCertificate } from "./pki.ts";
import { freePorts } from "./ports.ts";
import { signalProcess } from "./processes.ts";
import {
  type ControlPlaneRecord,
  claimFolder,
  readRecord,
  reapStale,
  removeControlPlane,
  writeRecord,
} from "./record.ts";
import { AUDIT_POLICY, flagsOfVersion, layout, type Network, toolNames } from "./servers.ts";

export interface ControlPlaneOptions {
  /** The folder name under `${QUORATE_CACHE}/controlplane`. The default is derived from the pid. */
  name?: string;
  /** Also runs a controller-manager and a scheduler, for Deployments, DaemonSets and namespace deletion. */
  cluster?: boolean;
  /** Keeps running after this process, until `stop()`, `removeControlPlane(name)` or `quorate controlplane down`. */
  persistent?: boolean;
  /** The process after whose exit the control plane may be cleaned up. Default: this one. */
  owner?: ProcessIdentity;
  /** Where the servers listen. Default: free ports on loopback. */
  network?: Partial<Network>;
  /** Makes the API server log every request, for measurements; see `LocalControlPlane.auditLog`. */
  audit?: boolean;
  /** Receives messages about slow steps such as builds. Default: standard error. */
  progress?: Progress;
  /** Uses the cluster of `$KUBECONFIG` instead of starting one. Default: true if `QUORATE_USE_EXISTING=1`. */
  useExisting?: boolean;
}

/**
 * Starts a real etcd and kube-apiserver (about 3 s and 300 MB; building missing binaries takes minutes, once). Control
 * planes are isolated from each other. Each ends with `stop()` or this process; after a kill -9, the next start of any
 * control plane or `quorate controlplane down` cleans it up.
 * @throws QuorateError if binaries are unavailable, the name is taken, or a server fails to start
 */
export async function startControlPlane(options: ControlPlaneOptions = {}): Promise<ControlPlane> {
  if (options.useExisting ?? process.env.QUORATE_USE_EXISTING === "1") return useExistingCluster(options.progress);
  return startLocalControlPlane(options);
}

/** Like `startControlPlane`, but never uses an existing cluster. The result also exposes its folder and CA. */
export async function startLocalControlPlane(options: ControlPlaneOptions = {}): Promise<LocalControlPlane> {
  await reapStale();
  const binaries = await ensureBinaries(toolNames(options.cluster ?? false), options.progress);
  // Another process may take a free port before the server binds it, so retry with new ports.
  for (let attempt = 1; ; attempt++) {
    try {
      return await startOnce(options, binaries);
    } catch (error) {
      const portTaken = error instanceof QuorateError && error.message.includes("address already in use");
      if (!portTaken || attempt === 3 || options.network?.apiPort !== undefined) throw error;
    }
  }
}

/** The control plane of that name that runs on this machine, whoever started it. */
export function openControlPlane(name: string): LocalControlPlane | undefined {
  const record = readRecord(name);
  return record && new LocalControlPlane(record);
}

/** Why `startControlPlane` cannot work here, for the reason of a skipped test; undefined when it can. */
export function whyNoControlPlane(options: { cluster?: boolean } = {}): string | undefined {
  if (process.platform !== "linux") return `a control plane of our own needs Linux, this is ${process.platform}`;
  return whyNotAvailable(toolNames(options.cluster ?? false));
}

let started = 0;

async function startOnce(options: ControlPlaneOptions, binaries: Record<string, string>): Promise<LocalControlPlane> {
  const name = options.name ?? `process-${process.pid}-${started++}`;
  const folder = claimFolder(name);
  try {
    const network = await completeNetwork(options.network ?? {});
    const url = `https://${bracketed(network.advertiseAddress)}:${network.apiPort}`;
    const owner = options.persistent ? undefined : (options.owner ?? identifyProcess(process.pid));
    const record: ControlPlaneRecord = {
      name,
      folder,
      cluster: options.cluster ?? false,
      url,
      network,
      audit: options.audit ?? false,
      apiServerFlags: flagsOfVersion(await kubernetesMinor("kube-apiserver", binaries["kube-apiserver"] ?? "")),
      startedAt: new Date().toISOString(),
      ...(owner && { owner }),
      binaries,
      servers: {},
    };
    writeRecord(record);
    await writeFiles(record);
    const controlPlane = new LocalControlPlane(record);
    if (owner?.pid === process.pid) endWithThisProcess(name);
    await controlPlane.startAll();
    return controlPlane;
  } catch (error) {
    await removeControlPlane(name);
    throw error;
  }
}

async function completeNetwork(given: Partial<Network>): Promise<Network> {
  const bindAddress = given.bindAddress ?? "127.0.0.1";
  // In another network namespace our own view of free ports means nothing; there the usual ones are free.
  const elsewhere = (given.commandPrefix?.length ?? 0) > 0;
  const [apiPort = 6443, etcdPort = 2379] = elsewhere ? [] : await freePorts(bindAddress, 2);
  return {
    commandPrefix: [],
    bindAddress,
    advertiseAddress: bindAddress === "0.0.0.0" || bindAddress === "::" ? "127.0.0.1" : bindAddress,
    subjectAltNames: [],
    apiPort,
    etcdPort,
    serviceCidr: "10.96.0.0/16",
    ...given,
  };
}

/** Writes the CA, certificates, keys and the administrator's kubeconfig. */
async function writeFiles(record: ControlPlaneRecord): Promise<void> {
  const { folder, network, url, name } = record;
  const files = layout(folder);
  const authority = await createAuthority(`quorate-${name}`);
  const firstServiceAddress = network.serviceCidr.replace(/0\/\d+$/, "1");
  const addresses = [
    "127.0.0.1",
    network.bindAddress,
    network.advertiseAddress,
    firstServiceAddress,
    ...network.subjectAltNames,
  ];
  const names = ["localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc"];
  const server = await issueServerCertificate(authority, "kube-apiserver", [...new Set([...addresses, ...names])]);
  const admin = await issueClientCertificate(authority, {
    commonName: "quorate-admin",
    organizations: ["system:masters"],
  });
  const tokens = await createSigningKey();

  mkdirSync(dirname(files.key("ca")), { mode: 0o700 });
  const secret = { mode: 0o600 };
  for (const [file, pair] of Object.entries({ ca: authority, "kube-apiserver": server, admin })) {
    writeFileSync(files.certificate(file), pair.certificate);
    writeFileSync(files.key(file), pair.key, secret);
  }
  writeFileSync(files.key("service-account"), tokens.privateKey, secret);
  writeFileSync(files.serviceAccountPublicKey, tokens.publicKey);
  if (record.audit) writeFileSync(files.auditPolicy, AUDIT_POLICY);
  writeKubeconfig(files.kubeconfig, { name, url, authority: authority.certificate }, admin);
}

/** Kills the servers when this process exits, in case a test misses `stop()`. The next start removes the folder. */
function endWithThisProcess(name: string): void {
  process.once("exit", () => {
    for (const identity of Object.values(readRecord(name)?.servers ?? {})) signalProcess(identity, "SIGKILL");
  });
}

function bracketed(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}
