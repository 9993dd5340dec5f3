/** Creates the kubeconfig for an agent outside Kubernetes. Import it lazily: its X.509 library is slow to load. */

import { randomBytes, webcrypto, X509Certificate } from "node:crypto";
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type Waiter, waitFor } from "../shared/waiting.ts";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { dump } from "js-yaml";
import { agentUserOf, CLUSTER_NODES } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { CERTIFICATE_SIGNING_REQUESTS, ForbiddenError, type KubeApi } from "../../lib/kube/index.ts";
import { type Connection, connectTo } from "../shared/connection.ts";
import { AS_PLUGIN } from "../shared/field-manager.ts";

const CURVE = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const SIGNER = "kubernetes.io/kube-apiserver-client";

export interface HostConfigRequest {
  readonly node: string;
  readonly file: string;
  /** The API server's URL as the host reaches it. Default: the URL in the user's kubeconfig. */
  readonly server: string | undefined;
  readonly validForMs: number;
}

/**
 * Writes a new kubeconfig for an agent, with a new key and a client certificate that Kubernetes signs. On a failure,
 * the file is removed.
 * @returns the message for the user, with the next steps
 */
export async function writeHostConfig(
  connection: Connection,
  request: HostConfigRequest,
  waiter: Waiter,
): Promise<string> {
  const { client, namespace } = connection;
  const { node, file } = request;
  const isDeclared = (await client.get(CLUSTER_NODES, { namespace, name: node })) !== undefined;
  const user = agentUserOf(namespace, node);
  const cluster = clusterOf(connection, request.server);
  // Create the file before requesting the certificate: if saving failed later, Kubernetes could not revoke it.
  const output = newFile(file);
  try {
    const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
    const name = [{ O: ["quorate:agents"] }, { CN: [user] }];
    const asked = await x509.Pkcs10CertificateRequestGenerator.create({ name, keys, signingAlgorithm: CURVE });
    const certificate = await signed(client, asked.toString("pem"), request, waiter);
    const key = x509.PemConverter.encode(await webcrypto.subtle.exportKey("pkcs8", keys.privateKey), "PRIVATE KEY");
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "quorate", cluster }],
      users: [{ name: "agent", user: { "client-certificate-data": certificate, "client-key-data": btoa(key) } }],
      contexts: [{ name: "agent", context: { cluster: "quorate", user: "agent", namespace } }],
      "current-context": "agent",
    };
    writeFileSync(output, dump(config, { lineWidth: -1 }));
    // Test the new kubeconfig, except with `--server`: that address may be unreachable from this computer.
    if (request.server === undefined) await checkSignIn(file, user, cluster.server);
    const ends = new X509Certificate(Buffer.from(certificate, "base64")).validToDate.toISOString().slice(0, 10);
    const isLocal = /^(localhost|127\.[\d.]+|\[::1\])$/.test(new URL(cluster.server).hostname);
    return [
      `${file} signs in as ${user} until ${ends}`,
      `Install it on ${node} as /etc/quorate/kubeconfig, with mode 0600.`,
      ...(isLocal ? [`Its server is ${cluster.server}. If ${node} needs another address, repeat with --server.`] : []),
      ...(isDeclared ? [] : [`Namespace "${namespace}" has no ClusterNode "${node}" yet. The agent waits for it.`]),
    ].join("\n");
  } catch (error) {
    rmSync(file, { force: true });
    throw error;
  } finally {
    closeSync(output);
  }
}

function clusterOf({ client }: Connection, server: string | undefined) {
  const own = client.kubeconfigCluster;
  if (own === undefined || own.skipTLSVerify || !own.server.startsWith("https:"))
    throw new QuorateError(
      "KubeconfigInvalid",
      "your kubeconfig does not verify the API server, and an agent must: use one with https and certificate-authority-data",
    );
  const authority = own.caFile ? readFileSync(own.caFile).toString("base64") : own.caData;
  return {
    server: server ?? own.server,
    ...(authority ? { "certificate-authority-data": authority } : {}),
    ...(server === undefined && own.tlsServerName ? { "tls-server-name": own.tlsServerName } : {}),
  };
}

function newFile(file: string): number {
  try {
    return openSync(file, "wx", 0o600);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EEXIST")
      throw new QuorateError("OutputExists", `${file} exists: remove it, or name another with --file`);
    throw new QuorateError("FileNotWritten", `${file} cannot be written (${message}): name another with --file`);
  }
}

/** Submits and approves a CertificateSigningRequest for an agent. Returns the certificate, as base64 of its PEM. */
async function signed(client: KubeApi, pem: string, request: HostConfigRequest, waiter: Waiter): Promise<string> {
  const key = { name: `quorate-agent-${request.node.slice(0, 200)}-${randomBytes(4).toString("hex")}` };
  const expirationSeconds = Math.round(request.validForMs / 1000);
  const spec = { request: btoa(pem), signerName: SIGNER, usages: ["client auth"], expirationSeconds };
  const conditions = [
    { type: "Approved", status: "True", reason: "HostConfig", message: "by kubectl quorate host-config" },
  ];
  try {
    await client.create(CERTIFICATE_SIGNING_REQUESTS, { metadata: key, spec });
    const approval = { ...AS_PLUGIN, subresource: "approval" };
    await client.mergePatch(CERTIFICATE_SIGNING_REQUESTS, key, { status: { conditions } }, approval);
    const advice = `It was approved, but not signed: kube-controller-manager must sign for ${SIGNER}, which some managed clusters do not allow`;
    return await waitFor(waiter, { what: `the certificate of ${request.node}`, advice }, async (_, elapsedMs) =>
      elapsedMs >= waiter.timeout
        ? undefined
        : (await client.get(CERTIFICATE_SIGNING_REQUESTS, key))?.status?.certificate,
    );
  } catch (error) {
    await client.delete(CERTIFICATE_SIGNING_REQUESTS, key).catch(() => undefined);
    if (!(error instanceof ForbiddenError)) throw error;
    // Other Forbidden errors advise binding one of Quorate's RBAC roles, but none of those may issue certificates.
    throw new QuorateError("Forbidden", `${error.message}\nYou need cluster-admin to issue a host's certificate.`);
  }
}

/** Tests the new kubeconfig. A proxy in front of the API server may terminate TLS, and drop the client certificate. */
async function checkSignIn(file: string, user: string, server: string): Promise<void> {
  const seen = await connectTo({ kubeconfig: file })
    .client.userName()
    .catch((error: Error) => error.message);
  if (seen === user) return;
  throw new QuorateError(
    "CredentialsUnavailable",
    `${server} does not accept the certificate of ${user} (${seen}): name the API server itself with --server`,
  );
}
