import { type Guest, type GuestUserData, MANAGERS } from "../../crds/index.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { type AccessController, accessController, RBAC } from "../read-access.ts";

export function cloudInitController(parts: {
  readonly client: Pick<KubeApi, "get">;
  readonly releaseNamespace: string;
}): AccessController {
  const { client, releaseNamespace } = parts;
  return accessController(client, {
    name: "cloud-init",
    roleName: MANAGERS.cloudInit,
    reads: {
      clusters: (cluster) => cluster?.metadata.uid ?? "",
      nodes: (node) => node?.metadata.name ?? "",
      backupStores: (store) => store?.spec.secretName ?? "",
      guests: (guest) => (guest === undefined ? [] : referencesOf(guest)).map((each) => JSON.stringify(each)).join(),
    },
    grant: ({ namespace, clusters, nodes, guests, backupStores }) => {
      const ofStores = backupStores.map(({ spec: { secretName } }): GuestUserData => ({ secretName, key: "" }));
      const references = clusters.length === 0 ? [] : [...guests.flatMap(referencesOf), ...ofStores];
      const subjects = [
        // The agent pods of all clusters share this account, so RBAC cannot distinguish them.
        { kind: "ServiceAccount", name: "quorate-agent", namespace: releaseNamespace },
        ...nodes
          .map(({ metadata }) => `quorate:agent:${namespace}:${metadata.name}`)
          .toSorted()
          .map((name) => ({ kind: "User", apiGroup: RBAC, name })),
      ];
      const secrets = references.flatMap(({ secretName }) => secretName ?? []);
      return { secrets, configMaps: references.flatMap(({ configMapName }) => configMapName ?? []), subjects };
    },
  });
}

function referencesOf({ spec }: Guest): GuestUserData[] {
  const { password, userData, networkData } = spec.machine?.cloudInit ?? {};
  return [password, userData, networkData].filter((each) => each !== undefined);
}
