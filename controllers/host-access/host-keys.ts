import { isDeepStrictEqual } from "node:util";
import { COROSYNC_KEYS, hostKeysOf, MANAGERS } from "../../crds/index.ts";
import { apply, ForbiddenError, type KubeApi, SECRETS } from "../../lib/kube/index.ts";
import { type Keys, readKeys } from "../keys/index.ts";
import { REPAIR_MS } from "../read-access.ts";
import { type Controller, NOTHING } from "../runtime/index.ts";

interface Facts {
  readonly all: Keys;
  readonly copy: Keys | undefined;
}

/**
 * Copies a cluster's corosync key and QDevice credentials into a Secret for its hosts. RBAC cannot grant single entries
 * of the Secret that has the keys of all clusters.
 */
export function hostKeysController(parts: {
  readonly client: Pick<KubeApi, "get">;
  readonly releaseNamespace: string;
}): Controller<never, Facts> {
  const { client, releaseNamespace } = parts;
  const copyOf = (namespace: string) => ({ namespace: releaseNamespace, name: hostKeysOf(namespace) });
  return {
    name: "host-keys",
    // Secrets are not watched. A change of a key shows in the published configuration or the Cluster's conditions.
    reads: {
      nodes: (node) => node?.metadata.name ?? "",
      configMaps: (config) => JSON.stringify(config?.data) ?? "",
      clusters: (cluster) => JSON.stringify(cluster?.status?.conditions) ?? "",
    },
    gather: {
      all: () => readKeys(client, { namespace: releaseNamespace, name: COROSYNC_KEYS }),
      copy: ({ namespace }) =>
        readKeys(client, copyOf(namespace)).catch((error: unknown) => {
          // The Role that grants the read is created at the same time as the first copy.
          if (error instanceof ForbiddenError) return undefined;
          throw error;
        }),
    },
    plan: ({ namespace, nodes }, _memory, _now, { all, copy }) => {
      const key = copyOf(namespace);
      if (nodes.length === 0) return { work: { verb: "delete", type: SECRETS, key } };
      if (all === undefined) return { needs: ["all", "copy"] };
      const data = Object.fromEntries(Object.entries(all.data).filter(([entry]) => entry.split(".")[0] === namespace));
      const isCurrent = isDeepStrictEqual(copy?.data, data);
      return {
        work: isCurrent ? NOTHING : apply(SECRETS, { metadata: key, type: "Opaque", data }, MANAGERS.hostAccess),
        requeueAfterMs: REPAIR_MS,
      };
    },
  };
}
