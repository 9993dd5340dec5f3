import { CLUSTER_NODES, type ClusterNode, MANAGERS, RETIRE_AUTHORITY_ANNOTATION } from "../../crds/index.ts";
import {
  CERTIFICATE_SIGNING_REQUESTS,
  type CertificateSigningRequest,
  type KubeApi,
  patch,
  rfc3339,
} from "../../lib/kube/index.ts";
import {
  type CacheSnapshot,
  type Controller,
  inOrder,
  type Moment,
  NOTHING,
  type Plan,
  recordEvent,
  type Work,
} from "../runtime/index.ts";
import {
  type Authority,
  backdated,
  isPostdated,
  type MalformedRequest,
  newAuthority,
  type ParsedRequest,
  readRequest,
  sign,
} from "./authority.ts";
import { type AuthorityRead, decideAuthority, readAuthority, storeAuthority } from "./keeping.ts";
import { refusalOf } from "./policy.ts";

export interface CertificatesOptions {
  readonly client: Pick<KubeApi, "get">;
  /** The namespace in which Quorate is installed, with the agents' service account and the CA keys. */
  readonly releaseNamespace: string;
}

/** The entry of a CSR's `spec.extra` in which the API server records the node of the requesting pod. */
const NODE_CLAIM = "authentication.kubernetes.io/node-name";

type Request = CertificateSigningRequest & { spec: { extra?: Record<string, string[]> } };

export interface AuthorityFacts {
  readonly authority: AuthorityRead;
  readonly newAuthority: Authority;
}

/** Makes the certificate authority of every cluster. */
export function authorityController(
  options: CertificatesOptions,
): Controller<never, AuthorityFacts & { readonly backdated: Authority }> {
  const { client, releaseNamespace } = options;
  return {
    name: "certificate-authorities",
    reads: { clusters: true },
    gather: {
      authority: ({ namespace }) => readAuthority(client, releaseNamespace, namespace),
      newAuthority: ({ namespace }, { wallMs }) => newAuthority(nameOf(namespace), wallMs),
      backdated: ({ namespace }, _, { authority }) =>
        backdated(requireAuthority(namespace, releaseNamespace, authority)),
    },
    plan: ({ clusters, namespace }, _, { wallMs }, { authority, newAuthority, backdated }) => {
      if (clusters.length === 0) return { work: NOTHING };
      if (authority === undefined) return { needs: ["authority"] };
      const retired = clusters.flatMap(({ metadata }) => metadata.annotations?.[RETIRE_AUTHORITY_ANNOTATION] ?? []);
      const decided = decideAuthority(namespace, releaseNamespace, authority, newAuthority, retired);
      if ("needs" in decided) return decided;
      if ("first" in decided) return { work: decided.first, requeueAfterMs: 0 };
      if (!isPostdated(decided.authority, wallMs)) return { work: decided.work };
      if (backdated === undefined) return { needs: ["backdated"] };
      return { work: storeAuthority(namespace, releaseNamespace, authority.kept, backdated), requeueAfterMs: 0 };
    },
  };
}

export interface RequestFacts extends AuthorityFacts {
  readonly asked: ParsedRequest | MalformedRequest;
  /** The ClusterNode that the certificate signing request names as its subject. */
  readonly node: ClusterNode | undefined;
  /** The newly signed certificate, as PEM. */
  readonly certificate: string;
}

/**
 * Signs the agents' CertificateSigningRequests. A request is denied unless its subject is an existing ClusterNode, and
 * it was created with the credentials of that node's agent.
 */
export function certificateController(options: CertificatesOptions): Controller<never, RequestFacts> {
  const { client, releaseNamespace } = options;
  return {
    name: "certificates",
    reads: { requests: true },
    gather: {
      asked: ({ request }) => readRequest(pemOf(request)),
      node: async (_, __, facts) => {
        const { namespace, node } = requireWellFormed(facts);
        return client.get(CLUSTER_NODES, { namespace, name: node });
      },
      authority: (_, __, facts) => readAuthority(client, releaseNamespace, requireWellFormed(facts).namespace),
      newAuthority: (_, { wallMs }, facts) => newAuthority(nameOf(requireWellFormed(facts).namespace), wallMs),
      certificate: async ({ request }, { wallMs }, { authority, node, ...facts }) => {
        const asked = requireWellFormed(facts);
        const issuer = requireAuthority(asked.namespace, releaseNamespace, authority);
        const addresses = (node?.status?.links ?? []).flatMap((link) => link.address ?? []);
        return sign(issuer, pemOf(request), asked, addresses, wallMs);
      },
    },
    plan: (snapshot, _, now, facts) => planRequest(snapshot, now, facts, releaseNamespace),
  };
}

export function planRequest(
  { request: found }: Pick<CacheSnapshot, "request">,
  now: Moment,
  facts: Partial<RequestFacts>,
  releaseNamespace: string,
): Plan<never, RequestFacts> {
  const request = found as Request | undefined;
  if (request === undefined || !isOpen(request)) return { work: NOTHING };
  const { asked, authority, certificate } = facts;
  if (asked === undefined) return { needs: ["asked"] };
  if ("problem" in asked) return { work: deny(request, "UnsoundRequest", asked.problem, now) };
  const requester = { username: request.spec.username ?? "", boundNode: request.spec.extra?.[NODE_CLAIM]?.[0] };
  const refusal = refusalOf(asked, requester, releaseNamespace);
  if (refusal !== undefined) return { work: deny(request, "NotThisNodesAgent", refusal, now) };
  const { node, namespace } = asked;
  if (!("node" in facts)) return { needs: ["node"] };
  // A node that is being deleted still needs a certificate, to send its guests away.
  if (facts.node === undefined) {
    const message = `there is no ClusterNode "${node}" in namespace "${namespace}"`;
    return { work: deny(request, "NoSuchNode", message, now) };
  }

  if (authority === undefined) return { needs: ["authority"] };
  const decided = decideAuthority(namespace, releaseNamespace, authority, facts.newAuthority);
  if ("needs" in decided) return decided;
  if ("first" in decided) return { work: decided.first, requeueAfterMs: 0 };
  if (certificate === undefined) return { needs: ["certificate"] };
  const { name, uid, resourceVersion } = request.metadata;
  // An approved CSR in a stale cache may already have its certificate, so write with a resourceVersion precondition.
  const isApproved = request.status?.conditions?.some(({ type }) => type === "Approved");
  const metadata = { uid, ...(isApproved && { resourceVersion }) };
  const signed = { metadata, status: { certificate: Buffer.from(certificate).toString("base64") } };
  return {
    work: inOrder(
      decided.work,
      setCondition(request, "Approved", "AgentOfItsNode", `asked for by the agent of ${node}`, now),
      patch(CERTIFICATE_SIGNING_REQUESTS, { name }, signed, MANAGERS.certificates, "status"),
      recordEvent("certificate signed", undefined, { request: name, node, namespace }),
    ),
  };
}

function requireAuthority(namespace: string, releaseNamespace: string, read: AuthorityRead | undefined): Authority {
  const decided = read && decideAuthority(namespace, releaseNamespace, read, undefined);
  if (decided === undefined || !("authority" in decided)) throw new TypeError("no authority to sign with");
  return decided.authority;
}

/** The common name of the cluster's certificate authority. */
function nameOf(namespace: string): string {
  return `Quorate cluster ${namespace}`;
}

function pemOf(request: CertificateSigningRequest | undefined): string {
  return Buffer.from(request?.spec.request ?? "", "base64").toString("utf8");
}

/** The namespace and node that a CSR names as its subject. Throws unless the CSR was parsed and is valid. */
function requireWellFormed({ asked }: Partial<RequestFacts>): ParsedRequest {
  if (asked === undefined || "problem" in asked) throw new TypeError("it was not read whose certificate is asked for");
  return asked;
}

function isOpen({ status }: Request): boolean {
  const isRefused = status?.conditions?.some(({ type }) => type === "Denied" || type === "Failed") ?? false;
  return status?.certificate === undefined && !isRefused;
}

function deny(request: Request, reason: string, message: string, now: Moment): Work {
  const details = { request: request.metadata.name, user: request.spec.username, reason };
  return inOrder(
    setCondition(request, "Denied", reason, message, now),
    recordEvent(`certificate denied: ${message}`, undefined, details, "warn"),
  );
}

function setCondition(
  { metadata, status }: Request,
  type: "Approved" | "Denied",
  reason: string,
  message: string,
  { wallMs }: Moment,
): Work {
  // The CSR may already be Approved, if a controller stopped between approving it and issuing its certificate.
  if (status?.conditions?.some((one) => one.type === type)) return NOTHING;
  const condition = { type, status: "True", reason, message, lastUpdateTime: rfc3339(wallMs) };
  const change = { metadata: { resourceVersion: metadata.resourceVersion }, status: { conditions: [condition] } };
  return patch(CERTIFICATE_SIGNING_REQUESTS, { name: metadata.name }, change, MANAGERS.certificates, "approval");
}
