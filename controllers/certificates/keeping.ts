/** Creates, stores and publishes each cluster's certificate authority. */
import { X509Certificate } from "node:crypto";
import { AUTHORITIES, MANAGERS } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import {
  apply,
  CONFIG_MAPS,
  type ConfigMap,
  type KubeApi,
  remove,
  SECRETS,
  type Secret,
} from "../../lib/kube/index.ts";
import { isMoved, type Keys, readKeys, writeKeys } from "../keys/index.ts";
import { inOrder, NOTHING, type Work } from "../runtime/index.ts";
import type { Authority } from "./authority.ts";

/** The name of the ConfigMap with a cluster's CA certificate, and of the legacy Secret with the CA key. */
const CA = "quorate-ca";

/** The stored objects of one cluster's certificate authority. */
export interface AuthorityRead {
  /** The CA certificates and keys of all clusters, from the Secret in the release namespace. */
  readonly kept: Keys;
  readonly former: Secret | undefined;
  readonly published: ConfigMap | undefined;
}

export async function readAuthority(
  client: Pick<KubeApi, "get">,
  releaseNamespace: string,
  namespace: string,
): Promise<AuthorityRead> {
  const [kept, former, published] = await Promise.all([
    readKeys(client, { namespace: releaseNamespace, name: AUTHORITIES }),
    client.get(SECRETS, { namespace, name: CA }),
    client.get(CONFIG_MAPS, { namespace, name: CA }),
  ]);
  return { kept, former, published };
}

export type AuthorityDecision =
  | { readonly needs: readonly ["newAuthority"] }
  /** A write that stores the CA's key and certificate. The caller executes it, rereads the Secret and decides again. */
  | { readonly first: Work }
  /** The CA exists. If necessary, `work` publishes its certificate, and deletes the legacy Secret with its key. */
  | { readonly authority: Authority; readonly work: Work };

/**
 * Ensures that the cluster has a CA, and publishes its certificate in a ConfigMap. Only the controllers have the key.
 * @param made a newly generated CA, used if none is stored
 * @param retired fingerprints of CA certificates to replace
 * @throws QuorateError AuthorityBroken
 */
export function decideAuthority(
  namespace: string,
  releaseNamespace: string,
  { kept, former, published }: AuthorityRead,
  made: Authority | undefined,
  retired: readonly string[] = [],
): AuthorityDecision {
  const [certEntry, keyEntry] = [`${namespace}.crt`, `${namespace}.key`];
  const [cert, key] = [kept.data[certEntry], kept.data[keyEntry]];
  const isRetired = cert !== undefined && retired.some((each) => each === fingerprintOf(text(cert)));
  if (isRetired || (cert === undefined && key === undefined)) {
    const { "tls.crt": formerCert, "tls.key": formerKey } = former?.data ?? {};
    const isKnown = !isRetired && formerCert !== undefined && formerKey !== undefined;
    const first = isKnown ? { cert: text(formerCert), key: text(formerKey) } : made;
    if (first === undefined) return { needs: ["newAuthority"] };
    return { first: storeAuthority(namespace, releaseNamespace, kept, first) };
  }
  if (cert === undefined || key === undefined) {
    throw new QuorateError(
      "AuthorityBroken",
      `Secret ${releaseNamespace}/${AUTHORITIES} has only one of the entries "${certEntry}" and "${keyEntry}"; remove that one, and all agents get new certificates`,
    );
  }
  const authority = { cert: text(cert), key: text(key) };
  const isOver = former !== undefined && isMoved(former, { "tls.crt": cert, "tls.key": key });
  const shown = { metadata: { namespace, name: CA }, data: { "ca.crt": authority.cert } };
  const work = inOrder(
    isOver ? remove(SECRETS, former) : NOTHING,
    published?.data?.["ca.crt"] === authority.cert ? NOTHING : apply(CONFIG_MAPS, shown, MANAGERS.certificates),
  );
  return { authority, work };
}

export function storeAuthority(
  namespace: string,
  releaseNamespace: string,
  kept: Keys,
  { cert, key }: Authority,
): Work {
  const data = { [`${namespace}.crt`]: base64(cert), [`${namespace}.key`]: base64(key) };
  return writeKeys({ namespace: releaseNamespace, name: AUTHORITIES }, kept, data, MANAGERS.certificates);
}

function fingerprintOf(pem: string): string {
  return new X509Certificate(pem).fingerprint256.replaceAll(":", "").toLowerCase();
}

function base64(value: string): string {
  return Buffer.from(value, "utf8").toString("base64");
}

function text(value: string): string {
  return Buffer.from(value, "base64").toString("utf8");
}
