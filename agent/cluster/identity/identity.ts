import { X509Certificate } from "node:crypto";
import { AGENT_SIGNER } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { CERTIFICATE_SIGNING_REQUESTS, CONFIG_MAPS, type KubeApi } from "../../../lib/kube/index.ts";
import { hostClock } from "../../../lib/remote-clock.ts";
import type { NodeContext } from "../../context.ts";
import type { TlsIdentity } from "../../peer/index.ts";
import { PATHS, record, StateFile, text } from "../../runtime/index.ts";

export interface IdentityOptions extends Pick<NodeContext, "node" | "namespace" | "host" | "clock" | "log"> {
  readonly client: KubeApi;
}

const SIGN_WITHIN_MS = 20_000;
const ASK_EVERY_MS = 300;

/** The node's TLS certificate is renewed after this fraction of its lifetime. */
const RENEW_AT = 2 / 3;

interface Held {
  readonly identity: TlsIdentity;
  readonly notBefore: number;
  readonly notAfter: number;
  readonly authority: string;
}

/** A CertificateSigningRequest that awaits signing, with its private key. */
interface Pending {
  readonly name: string;
  readonly keyPem: string;
}

/** The file with the node's key and certificate. If it is damaged, a new certificate is requested. */
const IDENTITY = new StateFile<{ key: string; cert: string; authority: string }>(
  record({ key: text, cert: text, authority: text }),
  { use: undefined },
);

/** Obtains and renews the node's TLS certificate. It is stored on the host, so it survives agent restarts. */
export class Identity {
  readonly #options: IdentityOptions;
  #held: Held | undefined;
  /** The pending CertificateSigningRequest. It is reused, so that none pile up while the controllers are down. */
  #pending: Pending | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: IdentityOptions) {
    this.#options = options;
  }

  /**
   * Returns the node's TLS key and certificate. Requests new ones if there are none, two thirds of their lifetime have
   * passed, they are not valid yet, or the cluster's CA has changed.
   * @param addresses the node's own addresses, for the certificate. May be empty when there is a valid certificate.
   * @throws QuorateError NoAuthority, NotSigned (transient)
   */
  current(addresses: readonly string[]): Promise<TlsIdentity> {
    const turn = this.#queue.then(() => this.#current(addresses));
    this.#queue = turn.catch(() => undefined);
    return turn;
  }

  /**
   * The node's stored TLS key and certificate. Needs no API server, so it does not detect a replaced cluster CA.
   * @throws QuorateError NotSigned
   */
  async last(): Promise<TlsIdentity> {
    const held = this.#held ?? (await this.#load());
    if (held !== undefined) return held.identity;
    throw new QuorateError("NotSigned", `node "${this.#options.node}" has no certificate for transfers yet`);
  }

  async #current(addresses: readonly string[]): Promise<TlsIdentity> {
    const { client, namespace, host, clock, log, node } = this.#options;
    const config = await client.get(CONFIG_MAPS, { namespace, name: "quorate-ca" });
    const authority = config?.data?.["ca.crt"];
    if (authority === undefined) {
      throw new QuorateError(
        "NoAuthority",
        `ConfigMap "quorate-ca" in namespace "${namespace}" is not there yet; the controllers make it`,
      );
    }
    this.#held ??= await this.#load(authority);
    const held = this.#held;
    const now = hostClock(clock).wallMs();
    if (
      held !== undefined &&
      held.authority === authority &&
      // The signer dates certificates by the cluster's clock. By a slow host's clock, no new one would be valid either.
      held.notBefore <= clock.wallMs() &&
      now < held.notBefore + (held.notAfter - held.notBefore) * RENEW_AT
    ) {
      return held.identity;
    }
    this.#pending ??= await this.#ask(addresses);
    const { name, keyPem } = this.#pending;
    const cert = await this.#awaitAnswer(name);
    this.#pending = undefined;
    const folder = this.#folder;
    await host.folders.make(folder, 0o700);
    await IDENTITY.write(host, `${folder}/identity.json`, { key: keyPem, cert, authority });
    log.info({ node }, "a certificate for transfers was issued");
    this.#held = holding(keyPem, cert, authority);
    return this.#held.identity;
  }

  get #folder(): string {
    return `${PATHS.identity}/${this.#options.namespace}`;
  }

  /** Loads the node's stored TLS key and certificate. @param authority if set, the CA that must have issued them */
  async #load(authority?: string): Promise<Held | undefined> {
    const stored = await IDENTITY.read(this.#options.host, `${this.#folder}/identity.json`);
    if (stored === undefined) return undefined;
    const { key, cert, authority: of } = stored;
    try {
      return of === (authority ?? of) ? holding(key, cert, of) : undefined;
    } catch {
      // Treat a stored TLS certificate that cannot be parsed as missing.
      return undefined;
    }
  }

  /** Generates a key and submits a CertificateSigningRequest. The private key never leaves the host. */
  async #ask(addresses: readonly string[]): Promise<Pending> {
    const { client, clock, node, namespace } = this.#options;
    const { certificateRequest } = await import("./request.ts");
    const { pem, keyPem } = await certificateRequest(node, namespace, addresses);
    const name = `quorate-${namespace}-${node}-${clock.wallMs().toString(36)}`;
    await client.create(CERTIFICATE_SIGNING_REQUESTS, {
      metadata: { name },
      spec: {
        request: Buffer.from(pem).toString("base64"),
        signerName: AGENT_SIGNER,
        usages: ["digital signature", "client auth", "server auth"],
      },
    });
    return { name, keyPem };
  }

  async #awaitAnswer(name: string): Promise<string> {
    const { client, clock, node } = this.#options;
    const until = clock.elapsedMs() + SIGN_WITHIN_MS;
    for (;;) {
      const answer = await client.get(CERTIFICATE_SIGNING_REQUESTS, { name });
      const denied = answer?.status?.conditions?.find(({ type }) => type === "Denied" || type === "Failed");
      if (answer === undefined || denied !== undefined) {
        this.#pending = undefined;
        const why =
          denied?.message ?? denied?.reason ?? (answer === undefined ? "the request was deleted" : "no reason given");
        throw new QuorateError("SigningRefused", `the certificate of node "${node}" was refused: ${why}`);
      }
      const certificate = answer.status?.certificate;
      if (certificate !== undefined) return Buffer.from(certificate, "base64").toString("utf8");
      if (clock.elapsedMs() >= until) break;
      await clock.sleep(ASK_EVERY_MS);
    }
    throw new QuorateError(
      "NotSigned",
      `CertificateSigningRequest "${name}" was not signed within ${SIGN_WITHIN_MS / 1000} s; see that the controllers run`,
    );
  }
}

function holding(key: string, cert: string, authority: string): Held {
  const { validFrom, validTo } = new X509Certificate(cert);
  return {
    identity: { key, cert, ca: authority },
    notBefore: Date.parse(validFrom),
    notAfter: Date.parse(validTo),
    authority,
  };
}
