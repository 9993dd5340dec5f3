import type { CorosyncStatus } from "../../../crds/index.ts";
import { fingerprintOf, sealKey } from "../../../lib/corosync/key/index.ts";
import { classify } from "../../../lib/errors.ts";
import type { Collaborators, ContextOf, NodeContext } from "../../context.ts";
import { AUTHKEY_PATH } from "../corosync/index.ts";

/** The fields of `ClusterNode.status.corosync` that describe the host's corosync key. */
export type KeyStatus = Pick<CorosyncStatus, "keyFingerprint" | "keyRevision" | "sealedKey">;

export interface KeyReportOptions extends Pick<NodeContext, "host" | "log"> {
  readonly namespace: string;
  /** The public key to encrypt the host's corosync key to. Set only while the controllers have lost their copy. */
  readonly recipient: () => string | undefined;
  /** The revision of the corosync key that this agent last processed. Each published key change raises it. */
  readonly revision: () => number | undefined;
}

/** Reports the fingerprint of the host's corosync key. Adds the encrypted key if the controllers lost their copy. */
export class KeyReport {
  readonly #options: KeyReportOptions;
  /** Caches the encrypted corosync key. Encryption is randomized, so redoing it would change ClusterNode.status. */
  #sealed: { readonly of: string; readonly text: string } | undefined;

  constructor(context: ContextOf<KeyReportOptions>, collaborators: Collaborators<KeyReportOptions>) {
    this.#options = { ...context, ...collaborators };
  }

  async observe(): Promise<KeyStatus> {
    const { host, namespace, recipient, revision, log } = this.#options;
    // Read the corosync key's revision before the key, or a rotation in between would report the old key as new.
    const keyRevision = revision();
    const key = await host.readFile(AUTHKEY_PATH);
    if (key === undefined) return {};
    const keyFingerprint = fingerprintOf(key);
    const news = { keyFingerprint, ...(keyRevision === undefined ? {} : { keyRevision }) };
    const to = recipient();
    if (to === undefined) return news;
    const of = `${keyFingerprint} ${to}`;
    try {
      if (this.#sealed?.of !== of) this.#sealed = { of, text: await sealKey(key, namespace, to) };
      return { ...news, sealedKey: this.#sealed.text };
    } catch (error) {
      // The controllers asked for an encrypted copy of the corosync key, because they lost theirs. If encrypting fails,
      // report only the fingerprint, which still shows which key this host has.
      log.warn({ reason: classify(error).reason }, `the key can't be encrypted to "${to}": ${classify(error).message}`);
      return news;
    }
  }
}
