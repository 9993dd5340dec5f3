/** Maps a certificate to a peer and its node. Pure. */
import { X509Certificate } from "node:crypto";

/** The connection settings of a ClusterPeer. */
export interface Peer {
  readonly name: string;
  /** The peer's CA certificates, in PEM format. */
  readonly trustRoots: readonly string[];
  /** The addresses of the peer's agents, each as `host`, `host:port` or `[address]:port`. */
  readonly addresses: readonly string[];
}

export interface Root {
  readonly peer: string;
  readonly certificate: X509Certificate;
}

export interface Trust {
  readonly roots: readonly Root[];
  /** By ClusterPeer name: why one of its `spec.trustRoots` is rejected. */
  readonly problems: ReadonlyMap<string, string>;
}

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const NODE = /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/;

/**
 * Collects the usable trust roots. A root shared by two peers is rejected, because each could impersonate the other.
 * @param own this cluster's CA certificate, which is rejected as a peer's root
 */
export function trustOf(peers: readonly Peer[], own: string): Trust {
  const problems = new Map<string, string>();
  const all = peers.flatMap(({ name: peer, trustRoots }) =>
    trustRoots.flatMap((text, index) => {
      const found = authoritiesIn(text);
      if (found.length === 0) problems.set(peer, `spec.trustRoots[${index}] is no certificate of an authority`);
      return found.map((certificate) => ({ peer, certificate }));
    }),
  );
  const ours = authoritiesIn(own);
  const roots = all.filter(({ peer, certificate: { publicKey } }) => {
    const twin = all.find((other) => other.peer !== peer && other.certificate.publicKey.equals(publicKey));
    const isOurs = ours.some((other) => other.publicKey.equals(publicKey));
    if (isOurs) problems.set(peer, "spec.trustRoots has this cluster's own authority; it needs that of the peer");
    else if (twin) problems.set(peer, `ClusterPeer "${twin.peer}" has the same trust root; delete one of them`);
    return !isOurs && twin === undefined;
  });
  return { roots, problems };
}

function authoritiesIn(text: string): X509Certificate[] {
  try {
    return (text.match(PEM) ?? []).map((pem) => new X509Certificate(pem)).filter(({ ca }) => ca);
  } catch {
    return [];
  }
}

/** The peer and node of a TLS-verified certificate. Undefined unless it is an agent's: the CA also signs others. */
export function agentOf(leaf: X509Certificate, roots: readonly Root[]): { peer: string; node: string } | undefined {
  const { CN: node, O: organization } = leaf.toLegacyObject().subject ?? {};
  if (typeof node !== "string" || !NODE.test(node)) return undefined;
  if (typeof organization !== "string" || !organization.startsWith("quorate:")) return undefined;
  const root = roots.find(({ certificate }) => leaf.checkIssued(certificate) && leaf.verify(certificate.publicKey));
  return root && { peer: root.peer, node };
}
