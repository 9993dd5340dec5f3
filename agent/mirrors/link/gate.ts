import type { X509Certificate } from "node:crypto";
import { connect, createSecureContext, createServer, type SecureContext, type TLSSocket } from "node:tls";
import { MIRROR_PORT } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { hostClock } from "../../../lib/remote-clock.ts";
import type { NodeContext } from "../../context.ts";
import {
  Connection,
  Listeners,
  limitUnproven,
  MAX_REQUEST_BYTES,
  TLS_SETTINGS,
  type TlsIdentity,
} from "../../peer/index.ts";
import { agentOf, type Peer, type Root, type Trust, trustOf } from "./trust.ts";

const WITHIN_MS = 10_000;
/** Connection limit per peer: enough for a control connection and several transfers from each of its hosts. */
const MOST_CONNECTIONS = 200;

/** An authenticated connection to a peer's agent. */
export interface Secured {
  readonly peer: string;
  readonly node: string;
  readonly connection: Connection;
}

export interface GateOptions extends Pick<NodeContext, "clock" | "log"> {
  /** The TCP port on which to listen for peers. Defaults to `MIRROR_PORT`. */
  readonly port?: number | undefined;
  readonly accept: (secured: Secured) => void;
}

/**
 * Authenticates all inbound and outbound peer connections, and closes one when its trust root is removed or its
 * certificate expires.
 */
export class Gate {
  readonly #options: GateOptions;
  readonly #server = createServer({ requestCert: true, rejectUnauthorized: true, handshakeTimeout: WITHIN_MS });
  readonly #unproven: ReturnType<typeof limitUnproven>;
  readonly #listeners: Listeners;
  readonly #open = new Map<TLSSocket, { readonly peer: string; readonly leaf: X509Certificate }>();
  #trust: Trust = { roots: [], problems: new Map() };
  #given = "";
  /** The TLS context for dialling each peer. */
  #contexts = new Map<string, SecureContext>();

  constructor(options: GateOptions) {
    const { log, port = MIRROR_PORT, accept } = options;
    this.#options = options;
    this.#unproven = limitUnproven(this.#server, log);
    this.#listeners = new Listeners(port, (socket) => this.#server.emit("connection", socket));
    this.#server.on("tlsClientError", (error, socket) => {
      log.debug({ address: socket.remoteAddress, reason: error.message }, "refused a connection");
      socket.destroy();
    });
    this.#server.on("secureConnection", (socket) => {
      this.#unproven.isProven(socket);
      const secured = this.#admit(socket);
      if (secured !== undefined) accept(secured);
    });
  }

  get port(): number {
    return this.#listeners.port;
  }

  get problems(): Trust["problems"] {
    return this.#trust.problems;
  }

  /** Updates the TLS settings, and closes connections whose certificate is untrusted or expired. */
  trust({ ca, ...own }: TlsIdentity, peers: readonly Peer[]): void {
    const given = JSON.stringify([own.cert, peers.map(({ name, trustRoots }) => [name, trustRoots])]);
    const isNew = given !== this.#given;
    if (isNew) {
      this.#given = given;
      this.#trust = trustOf(peers, ca);
      const { roots } = this.#trust;
      // Always set the TLS option `ca`, even to an empty list: without it, Node.js trusts the public CAs.
      const settings = (of: readonly Root[]) => ({
        ...own,
        ...TLS_SETTINGS,
        ca: of.map((one) => `${one.certificate}`),
      });
      this.#server.setSecureContext(settings(roots));
      const byPeer = [...Map.groupBy(roots, ({ peer }) => peer)];
      this.#contexts = new Map(byPeer.map(([peer, of]) => [peer, createSecureContext(settings(of))]));
    }
    for (const [socket, { peer, leaf }] of this.#open) {
      const isRevoked = isNew && agentOf(leaf, this.#trust.roots)?.peer !== peer;
      if (isRevoked || leaf.validToDate.getTime() < hostClock(this.#options.clock).wallMs()) socket.destroy();
    }
  }

  /** Listens on exactly these addresses, skipping any that the host lacks. Open connections are kept. */
  listenOn(addresses: readonly string[]): Promise<void> {
    return this.#listeners.listenOn(addresses);
  }

  /** Connects to a peer's agent with mutual TLS. @throws QuorateError NetworkUnreachable, PeerNotTrusted */
  async dial(peer: string, address: string, signal?: AbortSignal): Promise<Secured> {
    const untrusted = (why: string) =>
      new QuorateError("PeerNotTrusted", `${address} is not known as an agent of ClusterPeer "${peer}": ${why}`);
    const secureContext = this.#contexts.get(peer);
    if (secureContext === undefined) throw untrusted(this.problems.get(peer) ?? "it has no spec.trustRoots");
    signal?.throwIfAborted();
    // Skip the host name check, which NAT would break. `#admit` reads the node's name from the certificate.
    const socket = connect({ secureContext, ...endpointOf(address), checkServerIdentity: () => undefined });
    const timer = setTimeout(() => socket.destroy(new Error(`no answer within ${WITHIN_MS} ms`)), WITHIN_MS);
    const onAbort = () => socket.destroy(new Error("the attempt was aborted"));
    signal?.addEventListener("abort", onAbort);
    try {
      await new Promise((resolve, reject) => socket.once("secureConnect", resolve).on("error", reject));
    } catch (error) {
      const { message } = (error instanceof AggregateError ? error.errors.at(-1) : error) as Error;
      const first =
        String(socket.authorizationError) === "CERT_NOT_YET_VALID" ? "correct both sites' clocks, then " : "";
      if (socket.authorizationError)
        throw untrusted(`${message}; ${first}give spec.trustRoots the peer's present authority`);
      throw new QuorateError("NetworkUnreachable", `ClusterPeer "${peer}" is not reached at ${address}: ${message}`);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", onAbort);
    }
    const secured = this.#admit(socket, peer);
    if (secured === undefined) throw untrusted("its certificate is no agent's, or it has too many connections");
    return secured;
  }

  async close(): Promise<void> {
    await this.listenOn([]);
    this.#unproven.close();
    for (const socket of this.#open.keys()) socket.destroy();
  }

  /** Identifies the peer of a TLS socket, or closes it. Rechecks the CAs, which may change during the handshake. */
  #admit(socket: TLSSocket, expected?: string): Secured | undefined {
    const leaf = socket.authorized ? socket.getPeerX509Certificate() : undefined;
    const agent = leaf && agentOf(leaf, this.#trust.roots);
    const count = [...this.#open.values()].filter(({ peer }) => peer === agent?.peer).length;
    if (!leaf || !agent || agent.peer !== (expected ?? agent.peer) || count >= MOST_CONNECTIONS) {
      socket.destroy();
      return undefined;
    }
    this.#open.set(socket, { peer: agent.peer, leaf });
    socket.once("close", () => this.#open.delete(socket)).setKeepAlive(true, WITHIN_MS);
    return { ...agent, connection: new Connection(socket, MAX_REQUEST_BYTES) };
  }
}

function endpointOf(address: string): { host: string; port: number } {
  const [, bracketed, plain, port = MIRROR_PORT] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(address) ?? [];
  return { host: bracketed ?? plain ?? address, port: Number(port) };
}
