import { type Cluster, COROSYNC_KEYS, corosyncName, KEYS_NAMESPACE, qdeviceEntries } from "../../../crds/index.ts";
import { type ConfigMap, type KubeApi, SECRETS } from "../../../lib/kube/index.ts";
import type { Credentials } from "./certificate-database.ts";

/**
 * Reads the cluster's client certificate for its qnetd server, and the CA that verifies the server.
 * @param config the published corosync ConfigMap, which names the namespace of the Secret
 * @returns undefined until the controllers have issued the certificate
 */
export async function readCredentials(
  client: Pick<KubeApi, "get">,
  cluster: Cluster,
  config: ConfigMap,
): Promise<Credentials | undefined> {
  const place = config.data?.[KEYS_NAMESPACE];
  const entries = qdeviceEntries(cluster.metadata.namespace ?? "", corosyncName(cluster));
  if (place === undefined) return undefined;
  const { data = {} } = (await client.get(SECRETS, { namespace: place, name: COROSYNC_KEYS })) ?? {};
  const [identity, issuer] = [data[entries.identity], data[entries.authority]];
  const authority =
    cluster.spec.qdevice?.certificateAuthority ?? (issuer && Buffer.from(issuer, "base64").toString("utf8"));
  return identity === undefined || authority === undefined
    ? undefined
    : { identity: Buffer.from(identity, "base64"), authority };
}
