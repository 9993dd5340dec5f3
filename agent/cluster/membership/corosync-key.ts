import { COROSYNC_KEYS, KEYS_NAMESPACE, nextKeyOf, type WantedKey } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import { type ConfigMap, type KubeApi, SECRETS, type Secret } from "../../../lib/kube/index.ts";

export interface CorosyncKeyOptions {
  readonly client: Pick<KubeApi, "get">;
  readonly clock: Clock;
  readonly namespace: string;
}

/** Retry interval while the corosync key is missing from its Secret. */
const ASK_AGAIN_MS = 10_000;

/**
 * Reads the cluster's corosync key. Its Secret holds the keys of all clusters. So it is not watched, but read only when
 * a configuration is applied.
 */
export class CorosyncKey {
  readonly #options: CorosyncKeyOptions;
  #key: Uint8Array | undefined;
  #readFor: string | undefined;
  #readAtMs = 0;

  constructor(options: CorosyncKeyOptions) {
    this.#options = options;
  }

  /**
   * @param config the published corosync ConfigMap, which names the namespace of the key's Secret
   * @param wanted selects one of the cluster's keys by fingerprint
   * @returns undefined if the key is missing, or if older controllers published no namespace
   */
  async read(config: ConfigMap, wanted: WantedKey | undefined): Promise<Uint8Array | undefined> {
    const { client, clock, namespace } = this.#options;
    const place = config.data?.[KEYS_NAMESPACE];
    if (place === undefined || !/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(place)) return undefined;
    const readFor = `${place} ${config.data?.version} ${wanted?.fingerprint}`;
    const isOld = this.#key === undefined && clock.elapsedMs() - this.#readAtMs >= ASK_AGAIN_MS;
    if (this.#readFor === readFor && !isOld) return this.#key;
    this.#key = keyIn(await client.get(SECRETS, { namespace: place, name: COROSYNC_KEYS }), namespace, wanted);
    this.#readFor = readFor;
    this.#readAtMs = clock.elapsedMs();
    return this.#key;
  }
}

/** Finds the wanted key in the Secret, which has two keys for the cluster during a rotation. */
function keyIn(secret: Secret | undefined, namespace: string, wanted: WantedKey | undefined): Uint8Array | undefined {
  const keys = [namespace, nextKeyOf(namespace)].flatMap((entry) => {
    const encoded = secret?.data?.[entry];
    return encoded === undefined ? [] : [Buffer.from(encoded, "base64")];
  });
  return wanted === undefined ? keys[0] : keys.find((key) => fingerprintOf(key) === wanted.fingerprint);
}
