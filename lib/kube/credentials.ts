import { X509Certificate } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import type { Agent } from "node:http";
import https from "node:https";
import { homedir } from "node:os";
import { delimiter, resolve } from "node:path";
import { createSecureContext } from "node:tls";
import type { Clock } from "../clock.ts";
import type { Cluster } from "./kubeconfig.ts";
import { mergeFiles, type Selection, selectContext } from "./kubeconfig-files.ts";
import { newKubeConfig } from "./new-kubeconfig.cjs";
import http from "./node-http.ts";

/** The current server address, connection pool and credentials for a request. */
export interface Target {
  base: URL;
  agent: Agent;
  /** The name to verify in the API server's certificate, if it differs from the host in the URL. */
  servername?: string;
  /** Authorization and impersonation headers. Never log them. */
  headers: Record<string, string | string[]>;
}

export interface KubeconfigOptions {
  /** A context of the kubeconfig other than its current one. */
  context?: string;
  /**
   * If set, a kubeconfig takes precedence over the pod's service account, as in kubectl. Its current context is read
   * once, so that `kubectl config use-context` cannot redirect a running command.
   */
  likeKubectl?: boolean;
}

/** The validity period of the client certificate, in Unix milliseconds. */
export interface ClientCertificate {
  /** The file that holds the certificate: the one that the kubeconfig names, else the kubeconfig itself. */
  readonly file: string;
  readonly beginsAtMs: number;
  readonly endsAtMs: number;
}

/** How often credential files are reread, so that rotated certificates and tokens take effect without a restart. */
const REFRESH_MS = 10_000;
const SERVICE_ACCOUNT_TOKEN = "/var/run/secrets/kubernetes.io/serviceaccount/token";

/**
 * Credentials from a kubeconfig or the pod's service account. The library @kubernetes/client-node handles exec plugins
 * and token reloads. It never reloads a client certificate, so this class manages the connections.
 */
export class Credentials {
  readonly #load: () => Selection;
  readonly #files: readonly string[];
  readonly #clock: Clock;
  #selection: Selection;
  #stamp: string;
  #target: Target | undefined;
  #preparedAtMs = 0;
  #material = "";
  #certificate: ClientCertificate | undefined;
  #preparing: Promise<Target> | undefined;

  constructor(load: () => Selection, files: readonly string[], clock: Clock) {
    this.#load = load;
    this.#files = files;
    this.#clock = clock;
    this.#selection = load();
    this.#stamp = stampOf(files);
  }

  /** The namespace of the kubeconfig's context, if it names one. */
  get namespace(): string | undefined {
    const { config } = this.#selection;
    return config.getContextObject(config.getCurrentContext())?.namespace;
  }

  /** The API server's address and CA. */
  get cluster(): Cluster | undefined {
    return this.#selection.config.getCurrentCluster() ?? undefined;
  }

  /** The client certificate in use. Undefined with other authentication methods, and before the first request. */
  get certificate(): ClientCertificate | undefined {
    return this.#certificate;
  }

  /** The address and credentials for a request. @param refused reload them, because the server just returned 401 */
  async target(refused = false): Promise<Target> {
    const age = this.#clock.elapsedMs() - this.#preparedAtMs;
    if (this.#target !== undefined && age < (refused ? 1_000 : REFRESH_MS)) return this.#target;
    this.#preparing ??= this.#prepare(refused).finally(() => {
      this.#preparing = undefined;
    });
    return this.#preparing;
  }

  async #prepare(refused: boolean): Promise<Target> {
    const stamp = stampOf(this.#files);
    if (refused || stamp !== this.#stamp) {
      try {
        this.#selection = this.#load();
        this.#stamp = stamp;
      } catch (error) {
        // The kubeconfig may be half written. If earlier credentials exist, keep them until the next refresh.
        if (this.#target === undefined) throw error;
      }
    }
    const { config, headers } = this.#selection;
    const cluster = config.getCurrentCluster() as Cluster;
    const options: https.RequestOptions = {};
    await config.applyToHTTPSOptions(options);
    const file = config.getCurrentUser()?.certFile ?? this.#files.join(", ");
    this.#certificate = certificateIn(options.cert, file);
    this.#target = {
      base: new URL(cluster.server),
      agent: this.#agent(options, cluster.server, cluster.proxyUrl !== undefined && cluster.proxyUrl !== null),
      headers: { ...headers, ...headersOf(options) },
    };
    this.#preparedAtMs = this.#clock.elapsedMs();
    return this.#target;
  }

  /** Returns the connection pool, which is replaced only when the server or the TLS material changes. */
  #agent(options: https.RequestOptions, server: string, proxied: boolean): Agent {
    if (proxied) return options.agent as Agent;
    const tls = {
      ca: options.ca,
      cert: options.cert,
      key: options.key,
      passphrase: options.passphrase,
      rejectUnauthorized: options.rejectUnauthorized ?? true,
      ...(options.servername === undefined ? {} : { servername: options.servername }),
    };
    const material = JSON.stringify([server, tls]);
    if (this.#target !== undefined && material === this.#material) return this.#target.agent;
    // Build one TLS context for all connections, so that Node does not process the keys again for each request.
    const { ca, cert, key, passphrase, ...checks } = tls;
    const secureContext = server.startsWith("http:") ? undefined : createSecureContext({ ca, cert, key, passphrase });
    if (this.#target !== undefined) dropIdle(this.#target.agent);
    this.#material = material;
    const pooling = { keepAlive: true, keepAliveMsecs: 10_000, scheduling: "lifo" as const };
    return secureContext ? new https.Agent({ ...pooling, ...checks, secureContext }) : new http.Agent(pooling);
  }
}

function certificateIn(pem: https.RequestOptions["cert"], file: string): ClientCertificate | undefined {
  if (typeof pem !== "string" && !Buffer.isBuffer(pem)) return undefined;
  try {
    const { validFrom, validTo } = new X509Certificate(pem);
    return { file, beginsAtMs: Date.parse(validFrom), endsAtMs: Date.parse(validTo) };
  } catch {
    // Ignore an unparsable client certificate here. Connecting to the API server will report the error.
    return undefined;
  }
}

/** Closes the connections that carry no request; the next request opens a new one. */
export function dropIdle(agent: Agent): void {
  for (const sockets of Object.values(agent.freeSockets)) for (const socket of sockets ?? []) socket.destroy();
}

function headersOf(options: https.RequestOptions): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(options.headers ?? {})) {
    // A token file can end with a newline.
    if (value !== undefined && value !== null) headers[name] = String(value).trim();
  }
  if (typeof options.auth === "string") headers.Authorization = `Basic ${Buffer.from(options.auth).toString("base64")}`;
  return headers;
}

/**
 * Loads credentials from the kubeconfig at `path`, or from kubectl's default files. In a pod, uses the service account
 * instead, unless a path or context is chosen.
 */
export function findCredentials(path: string | undefined, options: KubeconfigOptions, clock: Clock): Credentials {
  const files = path === undefined ? defaultFiles() : [path];
  const context = options.context || (options.likeKubectl ? mergeFiles(files).current : undefined);
  const isInPod = process.env.KUBERNETES_SERVICE_HOST !== undefined && existsSync(SERVICE_ACCOUNT_TOKEN);
  if (isInPod && path === undefined && !context) return new Credentials(inCluster, [], clock);
  return new Credentials(() => selectContext(files, context), files, clock);
}

function inCluster(): Selection {
  const config = newKubeConfig();
  config.loadFromCluster();
  return { config, headers: {} };
}

function defaultFiles(): string[] {
  const named = (process.env.KUBECONFIG ?? "").split(delimiter).filter((file) => file !== "");
  return named.length > 0 ? named : [resolve(homedir(), ".kube/config")];
}

function stampOf(files: readonly string[]): string {
  return files
    .map((file) => {
      const stat = statSync(file, { throwIfNoEntry: false, bigint: true });
      return stat === undefined ? "absent" : `${stat.ino}:${stat.mtimeNs}:${stat.size}`;
    })
    .join();
}
