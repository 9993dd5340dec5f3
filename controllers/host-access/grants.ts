/** The Roles of a cluster's hosts. Each lists the current ClusterNodes, so a host that leaves loses its rights. */
import {
  agentUserOf,
  FENCE_DEVICES_SECRET,
  type Guest,
  type GuestUserData,
  hostAccountOf,
  hostKeysOf,
  MANAGERS,
} from "../../crds/index.ts";
import type { KubeApi } from "../../lib/kube/index.ts";
import { type AccessController, accessController, account, RBAC, ruleFor, type Subject } from "../read-access.ts";
import type { CacheSnapshot } from "../runtime/index.ts";

interface Parts {
  readonly client: Pick<KubeApi, "get">;
  readonly releaseNamespace: string;
}

const NODE_NAMES: AccessController["reads"] = { nodes: (node) => node?.metadata.name ?? "" };

/** Lets hosts read their fence passwords, and the Secrets and ConfigMaps that guests and BackupStores name. */
export function clusterSecretsController({ client, releaseNamespace }: Parts): AccessController {
  return accessController(client, {
    name: "cloud-init",
    manager: MANAGERS.cloudInit,
    role: (namespace) => ({ namespace, name: MANAGERS.cloudInit }),
    reads: {
      ...NODE_NAMES,
      clusters: (cluster) => cluster?.metadata.uid ?? "",
      backupStores: (store) => store?.spec.secretName ?? "",
      guests: (guest) => (guest === undefined ? [] : referencesOf(guest)).map((each) => JSON.stringify(each)).join(),
    },
    grant: (snapshot) => {
      const references = snapshot.guests.flatMap(referencesOf);
      const secrets = [...references, ...snapshot.backupStores.map(({ spec }) => spec)].flatMap(
        ({ secretName }) => secretName ?? [],
      );
      const configMaps = references.flatMap(({ configMapName }) => configMapName ?? []);
      const rules = [...ruleFor("secrets", [FENCE_DEVICES_SECRET, ...secrets]), ...ruleFor("configmaps", configMaps)];
      return { rules: snapshot.clusters.length === 0 ? [] : rules, subjects: hostsOf(snapshot, releaseNamespace) };
    },
  });
}

/** Lets hosts read their cluster's copy of its keys. The controllers read it too, to keep it current. */
export function keyAccessController({ client, releaseNamespace }: Parts): AccessController {
  return accessController(client, {
    name: "host-key-access",
    manager: MANAGERS.hostAccess,
    role: (namespace) => ({ namespace: releaseNamespace, name: hostKeysOf(namespace) }),
    reads: NODE_NAMES,
    grant: (snapshot) => ({
      rules: ruleFor("secrets", snapshot.nodes.length === 0 ? [] : [hostKeysOf(snapshot.namespace)]),
      subjects: [account(releaseNamespace, "quorate-controllers"), ...hostsOf(snapshot, releaseNamespace)],
    }),
  });
}

/** Lets agent pods request tokens of the hosts' accounts. Admission restricts each pod to the account of its node. */
export function signInController({ client, releaseNamespace }: Parts): AccessController {
  return accessController(client, {
    name: "host-sign-in",
    manager: MANAGERS.hostAccess,
    role: (namespace) => ({ namespace: releaseNamespace, name: `quorate-sign-in.${namespace}` }),
    reads: NODE_NAMES,
    grant: ({ namespace, nodes }) => {
      const accounts = nodes.map(({ metadata }) => hostAccountOf(namespace, metadata.name));
      return {
        rules: ruleFor("serviceaccounts/token", accounts, "create"),
        subjects: [account(releaseNamespace, "quorate-agent")],
      };
    },
  });
}

/** Both identities of each node: the account for an agent in a pod, and the user for one outside Kubernetes. */
function hostsOf({ namespace, nodes }: CacheSnapshot, releaseNamespace: string): Subject[] {
  return nodes
    .map(({ metadata }) => metadata.name)
    .toSorted()
    .flatMap((node) => [
      account(releaseNamespace, hostAccountOf(namespace, node)),
      { kind: "User", apiGroup: RBAC, name: agentUserOf(namespace, node) },
    ]);
}

function referencesOf({ spec }: Guest): GuestUserData[] {
  const { password, userData, networkData } = spec.machine?.cloudInit ?? {};
  return [password, userData, networkData].filter((each) => each !== undefined);
}
