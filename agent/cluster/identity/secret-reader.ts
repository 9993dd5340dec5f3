import { CLUSTER_NAMESPACE_LABEL, hostAccountOf } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ForbiddenError, type KubeApi, type KubeClient, NotFoundError } from "../../../lib/kube/index.ts";

/**
 * Reads Secrets for an agent in a pod. The pods share an account that may read no Secret, so each read uses a token of the
 * host's own account. No token is stored, and requesting one needs only the API server.
 */
export function podSecretReader(
  client: Pick<KubeClient, "get" | "tokenOf" | "defaultNamespace">,
  namespace: string,
  node: string,
): Pick<KubeApi, "get"> {
  return {
    get: async (type, key, options) => {
      const account = { namespace: client.defaultNamespace, name: hostAccountOf(namespace, node) };
      const token = await client.tokenOf(account, options).catch((cause: unknown) => {
        if (!(cause instanceof NotFoundError || cause instanceof ForbiddenError)) throw cause;
        throw new QuorateError(
          "NoHostAccount",
          `node "${node}" cannot use its ServiceAccount ${account.namespace}/${account.name} yet. If this lasts, check that the controllers run, and run: kubectl label node ${node} ${CLUSTER_NAMESPACE_LABEL}=${namespace}`,
          { cause },
        );
      });
      return client.get(type, key, { ...options, token });
    },
  };
}
