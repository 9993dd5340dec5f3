/**
 * Issues QDevice certificates, and keeps the corosync-qnetd pod off the cluster's hosts. The certificates have their
 * own CA, because one signed by a cluster's CA would authenticate its holder as a host.
 */
import { webcrypto } from "node:crypto";
import {
  AUTHORITIES,
  type Cluster,
  COROSYNC_KEYS,
  corosyncName,
  MANAGERS,
  QNETD,
  qdeviceEntries,
} from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import {
  AUTHORITY_DAYS,
  type Authority,
  backdated,
  beginsTooLate,
  CLIENT_AUTH,
  CURVE,
  certify,
  isPostdated,
  LONG_AGO,
  newAuthority,
  SERVER_AUTH,
} from "../certificates/index.ts";
import { type Keys, readKeys, writeKeys } from "../keys/index.ts";
import { type CacheSnapshot, type Controller, inOrder, NOTHING, type Plan, type Work } from "../runtime/index.ts";
import { notBeforeIn, pkcs12 } from "./pkcs12.ts";
import { type Qnetd, QnetdObserver } from "./qnetd.ts";

export interface QDeviceOptions {
  readonly client: Pick<KubeApi, "get">;
  readonly clock: Clock;
  /** Where Quorate is installed. */
  readonly releaseNamespace: string;
}

export interface QDeviceFacts {
  readonly authorities: Keys;
  /** The CA to store: a new one, or the stored one with an earlier start. */
  readonly newAuthority: Authority;
  readonly qnetd: Keys;
  /** The key and certificate of corosync-qnetd, as PKCS #12. */
  readonly server: Buffer;
  readonly issued: Keys;
  /** The key and certificate that the cluster's hosts share, as PKCS #12. */
  readonly client: Buffer;
  readonly place: Qnetd;
}

const REQUEUE_MS = 5_000;

/** The common name and NSS nicknames that corosync-qdevice and corosync-qnetd expect of their certificates. */
const [SERVER_NAME, SERVER_NICKNAME, CLIENT_NICKNAME] = ["Qnetd Server", "QNetd Cert", "Cluster Cert"];

/** The QDevice CA's keys in the Secret of all CAs. The `_` avoids a clash with keys named after namespaces. */
const [CERT, KEY] = ["_qdevice.crt", "_qdevice.key"];

export function qdeviceController({
  client,
  clock,
  releaseNamespace,
}: QDeviceOptions): Controller<never, QDeviceFacts> {
  const secret = (name: string) => () => readKeys(client, { namespace: releaseNamespace, name });
  const qnetd = new QnetdObserver(client, releaseNamespace, clock);
  return {
    name: "qdevice",
    reads: {
      clusters: (cluster) =>
        cluster?.spec.qdevice === undefined ? "" : `${corosyncName(cluster)} ${cluster.status?.qdevice?.state}`,
      namespaces: (namespace) => (namespace?.metadata.name === releaseNamespace ? "here" : ""),
    },
    gather: {
      authorities: secret(AUTHORITIES),
      newAuthority: (_, { wallMs }, facts) => {
        const stored = authorityIn(facts.authorities);
        return stored === undefined ? newAuthority("Quorate QDevice", wallMs) : backdated(stored);
      },
      qnetd: secret(QNETD),
      server: (_, { wallMs }, facts) =>
        identity(authorityIn(facts.authorities), wallMs, SERVER_NAME, SERVER_NICKNAME, SERVER_AUTH),
      issued: secret(COROSYNC_KEYS),
      client: ({ clusters }, { wallMs }, facts) => {
        const [cluster] = clusters;
        if (cluster === undefined) throw new TypeError("no cluster to make a certificate for");
        return identity(authorityIn(facts.authorities), wallMs, corosyncName(cluster), CLIENT_NICKNAME, CLIENT_AUTH);
      },
      place: () => qnetd.observe(),
    },
    plan: (snapshot, _, { wallMs }, facts) => {
      const certificates = planCertificates(snapshot, facts, releaseNamespace, wallMs);
      if ("needs" in certificates || certificates.requeueAfterMs !== undefined) return certificates;
      const placement = planPlacement(snapshot, facts);
      if ("needs" in placement) return placement;
      return { ...placement, work: inOrder(certificates.work, placement.work) };
    },
  };
}

export function planCertificates(
  { namespace, clusters }: Pick<CacheSnapshot, "namespace" | "clusters">,
  facts: Partial<QDeviceFacts>,
  releaseNamespace: string,
  wallMs: number,
): Plan<never, QDeviceFacts> {
  const cluster = clusters.find(({ spec }) => spec.qdevice !== undefined);
  const isRelease = namespace === releaseNamespace;
  if (cluster === undefined && !isRelease) return { work: NOTHING };
  const { authorities } = facts;
  if (authorities === undefined) return { needs: ["authorities"] };
  const authority = authorityIn(authorities);
  if (authority === undefined || isPostdated(authority, wallMs)) {
    if (facts.newAuthority === undefined) return { needs: ["newAuthority"] };
    const { cert, key } = facts.newAuthority;
    const data = { [CERT]: base64(cert), [KEY]: base64(key) };
    const where = { namespace: releaseNamespace, name: AUTHORITIES };
    return { work: writeKeys(where, authorities, data, MANAGERS.certificates), requeueAfterMs: 0 };
  }
  const server = isRelease ? serverWork(authority, facts, releaseNamespace, wallMs) : { work: NOTHING };
  if ("needs" in server) return server;
  const client =
    cluster === undefined ? { work: NOTHING } : clientWork(cluster, authority, facts, releaseNamespace, wallMs);
  return "needs" in client ? client : { work: inOrder(server.work, client.work) };
}

/** Moves qnetd off the cluster's hosts before its vote counts. Otherwise one host's failure would lose two votes. */
export function planPlacement(
  { clusters, nodes }: Pick<CacheSnapshot, "clusters" | "nodes">,
  { place }: Partial<QDeviceFacts>,
): Plan<never, QDeviceFacts> {
  const waits = clusters.some(({ spec, status }) => spec.qdevice?.managed && status?.qdevice?.state !== "Connected");
  if (!waits) return { work: NOTHING };
  if (place === undefined) return { needs: ["place"] };
  const isOnHost = nodes.some(({ metadata }) => metadata.name === place.nodeName);
  return { work: (isOnHost && place.restart) || NOTHING, requeueAfterMs: REQUEUE_MS };
}

type Issue = { readonly work: Work } | { readonly needs: readonly (keyof QDeviceFacts)[] };

function serverWork(
  { cert }: Authority,
  { qnetd, server }: Partial<QDeviceFacts>,
  namespace: string,
  wallMs: number,
): Issue {
  if (qnetd === undefined) return { needs: ["qnetd"] };
  if (qnetd.data["ca.crt"] === base64(cert) && isUsable(qnetd.data["qnetd.p12"], wallMs)) return { work: NOTHING };
  if (server === undefined) return { needs: ["server"] };
  const data = { "ca.crt": base64(cert), "qnetd.p12": server.toString("base64") };
  return { work: writeKeys({ namespace, name: QNETD }, qnetd, data, MANAGERS.certificates) };
}

function clientWork(
  cluster: Cluster,
  { cert }: Authority,
  { issued, client }: Partial<QDeviceFacts>,
  releaseNamespace: string,
  wallMs: number,
): Issue {
  if (issued === undefined) return { needs: ["issued"] };
  const entries = qdeviceEntries(cluster.metadata.namespace ?? "", corosyncName(cluster));
  if (issued.data[entries.authority] === base64(cert) && isUsable(issued.data[entries.identity], wallMs))
    return { work: NOTHING };
  if (client === undefined) return { needs: ["client"] };
  const data = { [entries.authority]: base64(cert), [entries.identity]: client.toString("base64") };
  const where = { namespace: releaseNamespace, name: COROSYNC_KEYS };
  return { work: writeKeys(where, issued, data, MANAGERS.certificates) };
}

/** Whether a stored PKCS #12 file exists, and was not dated by a clock that was ahead. */
function isUsable(entry: string | undefined, wallMs: number): boolean {
  if (entry === undefined) return false;
  return !beginsTooLate(notBeforeIn(Buffer.from(entry, "base64")) ?? LONG_AGO, wallMs);
}

/** The QDevice's CA from its Secret. Undefined if the certificate or key is missing, so that a new CA is created. */
function authorityIn(keys: Keys | undefined): Authority | undefined {
  const [cert, key] = [keys?.data[CERT], keys?.data[KEY]];
  return cert === undefined || key === undefined ? undefined : { cert: text(cert), key: text(key) };
}

/** Generates a key and a certificate that expires with its CA, packed as PKCS #12. */
async function identity(
  authority: Authority | undefined,
  wallMs: number,
  commonName: string,
  nickname: string,
  use: string,
): Promise<Buffer> {
  if (authority === undefined) throw new TypeError("no authority to sign with");
  const { privateKey, publicKey } = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  const subject = [{ CN: [commonName] }];
  const { rawData } = await certify(authority, wallMs, {
    subject,
    publicKey,
    notBefore: LONG_AGO,
    days: AUTHORITY_DAYS,
    uses: [use],
  });
  return pkcs12({ certificate: rawData, privateKey, nickname });
}

function base64(value: string): string {
  return Buffer.from(value, "utf8").toString("base64");
}

function text(value: string): string {
  return Buffer.from(value, "base64").toString("utf8");
}
