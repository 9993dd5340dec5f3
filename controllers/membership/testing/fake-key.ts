import { CLUSTERS, COROSYNC_KEYS, KEYS_NAMESPACE, nextKeyOf, WANTED_KEY, type WantedKey } from "../../../crds/index.ts";
import { fingerprintOf, sealKey } from "../../../lib/corosync/key/index.ts";
import { type ConfigMap, type KubeApi, SECRETS } from "../../../lib/kube/index.ts";

/** The file /etc/corosync/authkey of a fake agent's host. */
export class FakeKey {
  readonly #client: Pick<KubeApi, "get" | "list">;
  readonly #namespace: string;
  readonly #sealed = new Map<string, string | undefined>();
  bytes: Buffer | undefined;
  #revision: number | undefined;
  /** Simulates a key file that cannot be written. */
  stays = false;

  constructor(client: Pick<KubeApi, "get" | "list">, namespace: string) {
    this.#client = client;
    this.#namespace = namespace;
  }

  /** Installs the published key if the host has no key, or has the one that a rotation replaces. */
  async follow(config: ConfigMap | undefined): Promise<void> {
    const wanted = JSON.parse(config?.data?.[WANTED_KEY] ?? "{}") as Partial<WantedKey>;
    this.#revision = wanted.revision;
    const own = this.bytes && fingerprintOf(this.bytes);
    if (this.stays || (own !== undefined && own !== wanted.replaces)) return;
    const place = { namespace: config?.data?.[KEYS_NAMESPACE] ?? "", name: COROSYNC_KEYS };
    const { data = {} } = (await this.#client.get(SECRETS, place)) ?? {};
    const keys = [data[this.#namespace], data[nextKeyOf(this.#namespace)]].map((key) =>
      Buffer.from(key ?? "", "base64"),
    );
    this.bytes = keys.find((key) => fingerprintOf(key) === wanted.fingerprint) ?? this.bytes;
  }

  /** The key fields of `ClusterNode.status.corosync`. */
  async report(): Promise<{ keyFingerprint?: string; keyRevision?: number; sealedKey?: string }> {
    if (this.bytes === undefined) return {};
    const keyFingerprint = fingerprintOf(this.bytes);
    const news = { keyFingerprint, ...(this.#revision === undefined ? {} : { keyRevision: this.#revision }) };
    const [cluster] = (await this.#client.list(CLUSTERS, { namespace: this.#namespace })).items;
    const to = cluster?.status?.keyRecipient;
    if (to === undefined) return news;
    const of = `${keyFingerprint} ${to}`;
    if (!this.#sealed.has(of)) {
      this.#sealed.set(of, undefined);
      // Encryption takes real time. A heartbeat in virtual time must not wait for it.
      void sealKey(this.bytes, this.#namespace, to).then((text) => this.#sealed.set(of, text));
    }
    const sealedKey = this.#sealed.get(of);
    return sealedKey === undefined ? news : { ...news, sealedKey };
  }
}
