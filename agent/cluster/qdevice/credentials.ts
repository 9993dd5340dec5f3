import { type Cluster, corosyncName, hostKeysOf, KEYS_NAMESPACE, qdeviceEntries } from "../../../crds/index.ts";
import { type ConfigMap, type KubeApi, SECRETS } from "../../../lib/kube/index.ts";
import type { Credentials } from "./certificate-database.ts";

/**
 * Reads the cluster's client certificate for its qnetd server, and the CA that verifies the server.
 * @param config the published corosync ConfigMap, which names the namespace of the Secret
 * @returns undefined until the controllers have issued the certificate
 */
export async function readCredentials(
  secrets: Pick<KubeApi, "get">,
  cluster: Cluster,
  config: ConfigMap,
): Promise<Credentials | undefined> {
  const place = config.data?.[KEYS_NAMESPACE];
  const { namespace = "" } = cluster.metadata;
  const entries = qdeviceEntries(namespace, corosyncName(cluster));
  if (place === undefined) return undefined;
  const { data = {} } = (await secrets.get(SECRETS, { namespace: place, name: hostKeysOf(namespace) })) ?? {};
  const [identity, issuer] = [data[entries.identity], data[entries.authority]];
  const authority =
    cluster.spec.qdevice?.certificateAuthority ?? (issuer && Buffer.from(issuer, "base64").toString("utf8"));
  return identity === undefined || authority === undefined
    ? undefined
    : { identity: Buffer.from(identity, "base64"), authority };
}
