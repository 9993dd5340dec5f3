import { hostKeysOf, KEYS_NAMESPACE, nextKeyOf, type WantedKey } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { fingerprintOf } from "../../../lib/corosync/key/index.ts";
import { type ConfigMap, type KubeApi, SECRETS, type Secret } from "../../../lib/kube/index.ts";

export interface CorosyncKeyOptions {
  readonly secrets: Pick<KubeApi, "get">;
  readonly clock: Clock;
  readonly namespace: string;
}

/** Retry interval while the corosync key is missing. A new key reaches the hosts' Secret just after its corosync.conf. */
const ASK_AGAIN_MS = 1_000;

/** Reads the cluster's corosync key from its Secret, once for each corosync.conf. */
export class CorosyncKey {
  readonly #options: CorosyncKeyOptions;
  #key: Uint8Array | undefined;
  #readFor: string | undefined;
  #readAtMs = 0;

  constructor(options: CorosyncKeyOptions) {
    this.#options = options;
  }

  /**
   * Returns the cluster's corosync key. Undefined if it is missing, or `config` does not locate its Secret.
   * @param config the corosync ConfigMap, which names the Secret's namespace unless an older release wrote it
   * @param wanted the key's fingerprint, since a cluster has two keys during a rotation
   */
  async read(config: ConfigMap, wanted: WantedKey | undefined): Promise<Uint8Array | undefined> {
    const { secrets, clock, namespace } = this.#options;
    const place = config.data?.[KEYS_NAMESPACE];
    if (place === undefined || !/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(place)) return undefined;
    const readFor = `${place} ${config.data?.version} ${wanted?.fingerprint}`;
    const isOld = this.#key === undefined && clock.elapsedMs() - this.#readAtMs >= ASK_AGAIN_MS;
    if (this.#readFor === readFor && !isOld) return this.#key;
    this.#key = keyIn(await secrets.get(SECRETS, { namespace: place, name: hostKeysOf(namespace) }), namespace, wanted);
    this.#readFor = readFor;
    this.#readAtMs = clock.elapsedMs();
    return this.#key;
  }
}

/** Finds a corosync key by fingerprint: during a rotation, the Secret has the cluster's current and next key. */
function keyIn(secret: Secret | undefined, namespace: string, wanted: WantedKey | undefined): Uint8Array | undefined {
  const keys = [namespace, nextKeyOf(namespace)].flatMap((entry) => {
    const encoded = secret?.data?.[entry];
    return encoded === undefined ? [] : [Buffer.from(encoded, "base64")];
  });
  return wanted === undefined ? keys[0] : keys.find((key) => fingerprintOf(key) === wanted.fingerprint);
}
