/** Reads and writes the ConfigMap in which the corosync configuration is published to the agents. */
import {
  CLUSTER_UID,
  COROSYNC_CONFIG,
  KEYS_NAMESPACE,
  MANAGERS,
  WANTED_KEY,
  type WantedKey,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { CONFIG_MAPS, type ConfigMap, create, replace, type Write } from "../../lib/kube/index.ts";
import { renderCorosync } from "./render.ts";
import type { Published } from "./rollout-types.ts";

/**
 * Labels of the ConfigMap `quorate-corosync`. Besides `corosync.conf`, `version` and `clusterUid`, its entries are:
 * - `members`: the nodes' names and ids. `admitted`: the nodes whose corosync may run.
 * - `key`: which corosync key to use (a `WantedKey`). `keysNamespace`: the namespace of the key's Secret.
 * - `state`: the controller's own state, which agents do not read.
 */
const LABELS = { "app.kubernetes.io/managed-by": "quorate" };

/** @throws QuorateError if the ConfigMap's state is corrupt, in which case no change may be planned */
export function readPublished(map: ConfigMap | undefined): Published | undefined {
  const state = map?.data?.state;
  if (map === undefined || state === undefined) return undefined;
  try {
    const published = JSON.parse(state) as Published;
    if (
      Number.isSafeInteger(published.version) &&
      Array.isArray(published.admitted) &&
      Array.isArray(published.config.nodes)
    )
      return published;
  } catch {
    // Invalid JSON falls through to the ConfigMapBroken error.
  }
  throw new QuorateError(
    "ConfigMapBroken",
    `ConfigMap ${map.metadata.namespace}/${COROSYNC_CONFIG}: data.state cannot be read; restore it, or delete the ConfigMap, which is then recreated from the running configuration`,
  );
}

/** Whether the corosync ConfigMap directs agents to `releaseNamespace` for the Secret with the corosync key. */
export function namesKeysIn(map: ConfigMap, releaseNamespace: string): boolean {
  return map.data?.[KEYS_NAMESPACE] === releaseNamespace;
}

/**
 * Returns the write that publishes corosync.conf in its ConfigMap. The write fails if `seen` is outdated.
 * @param releaseNamespace the namespace of the Secret with the corosync key
 * @param seen the version of the ConfigMap from which `published` was computed
 */
export function publish(
  namespace: string,
  releaseNamespace: string,
  seen: ConfigMap | undefined,
  published: Published,
): Write {
  const { version, config, admitted } = published;
  const data = {
    "corosync.conf": renderCorosync(config, version),
    version: String(version),
    admitted: JSON.stringify(admitted),
    members: JSON.stringify(config.nodes.map(({ name, nodeId }) => ({ name, nodeId }))),
    ...(published.cluster === undefined ? {} : { [CLUSTER_UID]: published.cluster }),
    [KEYS_NAMESPACE]: releaseNamespace,
    ...(published.key === undefined ? {} : { [WANTED_KEY]: JSON.stringify(wantedKey(published.key)) }),
    state: JSON.stringify(published),
  };
  if (seen === undefined)
    return create(
      CONFIG_MAPS,
      { metadata: { name: COROSYNC_CONFIG, namespace, labels: LABELS }, data },
      MANAGERS.membership,
    );
  const metadata = { ...seen.metadata, labels: { ...seen.metadata.labels, ...LABELS } };
  return replace(CONFIG_MAPS, { ...seen, metadata, data }, MANAGERS.membership);
}

function wantedKey({ fingerprint, revision, replaces, configVersion }: WantedKey): WantedKey {
  return {
    fingerprint,
    revision,
    ...(replaces === undefined ? {} : { replaces }),
    ...(configVersion === undefined ? {} : { configVersion }),
  };
}
