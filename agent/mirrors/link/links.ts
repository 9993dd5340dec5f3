import { randomUUID } from "node:crypto";
import { classify, QuorateError } from "../../../lib/errors.ts";
import {
  type Connection,
  callBackRequest,
  linkOpening,
  messageIn,
  refusal,
  type TlsIdentity,
} from "../../peer/index.ts";
import { Gate, type GateOptions, type Secured } from "./gate.ts";
import { type Answerer, Link } from "./link.ts";
import type { Peer } from "./trust.ts";

/**
 * The version of the protocol between sites, which implies version 2 of the volume transfer protocol. Later releases
 * may add request types without changing it. Any other version is refused.
 */
const VERSION = 1;
const OPENING_WITHIN_MS = 10_000;
const DIAL_AGAIN_MS = 2_000;
const LINK_POLL_MS = 100;
/** A peer that closes a connection this soon after the TLS handshake is assumed to reject this agent's certificate. */
const REFUSED_WITHIN_MS = 2_000;

export interface LinksOptions extends Omit<GateOptions, "accept"> {
  readonly answer: Answerer;
  /** Serves a connection over which a peer sends volumes, until it closes. */
  readonly receive: (secured: Secured) => Promise<void>;
  /** Called when a link to the peer opens or closes. */
  readonly onChange: (peer: string) => void;
}

/**
 * This agent's connections with the agents of all peers. It keeps a control connection (link) to each peer address, and
 * accepts inbound ones. Volumes use separate connections: an agent that cannot dial asks the peer to call back.
 */
export class Links {
  readonly #options: LinksOptions;
  readonly #gate: Gate;
  readonly #links = new Set<Link>();
  readonly #dialling = new Map<
    string,
    { readonly peer: string; readonly end: AbortController; failure?: QuorateError }
  >();
  readonly #calls = new Map<string, { readonly link: Link; readonly resolve: (connection: Connection) => void }>();
  #listenError: QuorateError | undefined;

  constructor(options: LinksOptions) {
    this.#options = options;
    this.#gate = new Gate({ ...options, accept: (secured) => void this.#accepted(secured) });
  }

  get port(): number {
    return this.#gate.port;
  }

  /** Updates trusted CAs and connections to match `peers`, and listens on `addresses`. Called about once a second. */
  async keep(identity: TlsIdentity, peers: readonly Peer[], addresses: readonly string[]): Promise<void> {
    this.#gate.trust(identity, peers);
    const wanted = new Map(
      peers.flatMap(({ name, addresses }) => addresses.map((address) => [`${name} ${address}`, { name, address }])),
    );
    for (const [key, { end }] of this.#dialling) {
      if (wanted.has(key)) continue;
      end.abort();
      this.#dialling.delete(key);
    }
    for (const [key, { name, address }] of wanted)
      if (!this.#dialling.has(key)) void this.#keepLink(key, name, address);
    this.#listenError = await this.#gate.listenOn(peers.length === 0 ? [] : addresses).then(
      () => undefined,
      (error: unknown) => {
        const message = `TCP ${this.#gate.port} is not opened for peers: ${classify(error).message}; end the program that has it`;
        return new QuorateError("PortNotOpened", message);
      },
    );
  }

  /** The open control connections to a peer, outbound ones first. */
  of(peer: string): Link[] {
    const links = [...this.#links].filter((link) => link.peer === peer);
    return links.sort((a, b) => Number(a.address === undefined) - Number(b.address === undefined));
  }

  /** The peer's connection problem, if any: an unusable trust root, a failed dial, or a port that cannot be opened. */
  failureOf(peer: string): QuorateError | undefined {
    const problem = this.#gate.problems.get(peer);
    if (problem !== undefined) return new QuorateError("PeerNotTrusted", problem);
    return (
      [...this.#dialling.values()].find((each) => each.peer === peer && each.failure)?.failure ?? this.#listenError
    );
  }

  /**
   * A connection over which to send volumes to this node of the peer.
   * @throws QuorateError NetworkUnreachable, NoAnswer
   */
  async open(peer: string, node: string, signal: AbortSignal | undefined): Promise<Connection> {
    const links = await this.#linksTo(peer, node, signal);
    // Prefer an outbound connection, then the newest inbound one: older ones may be from an agent that has exited.
    const link = links.find(({ address }) => address !== undefined) ?? links.at(-1);
    if (link === undefined) {
      const why =
        this.failureOf(peer)?.message ?? "one of the two ClusterPeers needs the address of each of the other's hosts";
      throw new QuorateError(
        "NetworkUnreachable",
        `no connection with node "${node}" of ClusterPeer "${peer}": ${why}`,
      );
    }
    if (link.address !== undefined) return (await this.#dial(link, { purpose: "Send" }, signal)).connection;
    const [call, called] = [randomUUID(), Promise.withResolvers<Connection>()];
    const fail = () => called.reject(new QuorateError("NoAnswer", `node "${node}" of "${peer}" did not call back`));
    const timer = setTimeout(fail, 2 * OPENING_WITHIN_MS);
    signal?.addEventListener("abort", fail);
    this.#calls.set(call, { link, resolve: called.resolve });
    link.ask("call", { call }).catch(called.reject);
    try {
      return await called.promise;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", fail);
      this.#calls.delete(call);
    }
  }

  async close(): Promise<void> {
    for (const { end } of this.#dialling.values()) end.abort();
    this.#dialling.clear();
    await this.#gate.close();
  }

  /** The control connections to a peer's node. If none is open, waits briefly for it to be redialled. */
  async #linksTo(peer: string, node: string, signal: AbortSignal | undefined): Promise<Link[]> {
    const { clock } = this.#options;
    const deadline = clock.elapsedMs() + 2 * DIAL_AGAIN_MS;
    for (;;) {
      const links = this.of(peer).filter((each) => each.node === node);
      if (links.length > 0 || signal?.aborted || clock.elapsedMs() >= deadline) return links;
      await clock.sleep(LINK_POLL_MS);
    }
  }

  async #keepLink(key: string, peer: string, address: string): Promise<void> {
    const { clock, log } = this.#options;
    const state: { peer: string; end: AbortController; failure?: QuorateError } = { peer, end: new AbortController() };
    const { signal } = state.end;
    this.#dialling.set(key, state);
    while (!signal.aborted) {
      const failure = await this.#dial({ peer, address }, { purpose: "Link" }, signal).then(async (secured) => {
        const link = new Link(secured, address, this.#answer);
        const close = () => link.close();
        signal.addEventListener("abort", close);
        const beganMs = clock.elapsedMs();
        const isTaken = await link.ask("ping").then(() => true, close);
        if (isTaken) delete state.failure;
        const ended = await (isTaken ? this.#use(link) : link.ended);
        signal.removeEventListener("abort", close);
        if (isTaken || clock.elapsedMs() - beganMs > REFUSED_WITHIN_MS) return ended;
        const message = `${address} ends the connection: its ClusterPeer needs this cluster's present authority in spec.trustRoots`;
        return new QuorateError("PeerNotTrusted", message);
      }, classify);
      if (failure.reason !== state.failure?.reason && !signal.aborted)
        log.warn({ peer, address, reason: failure.reason }, failure.message);
      state.failure = failure;
      await clock.sleep(DIAL_AGAIN_MS, signal).catch(() => undefined);
    }
  }

  async #dial(
    { peer, address = "", node }: { peer: string; address: string | undefined; node?: string },
    first: { purpose: "Link" | "Send" | "Receive"; call?: string },
    signal?: AbortSignal,
  ): Promise<Secured> {
    const secured = await this.#gate.dial(peer, address, signal);
    if (secured.node === (node ?? secured.node))
      return secured.connection.send({ version: VERSION, ...first }).then(() => secured);
    secured.connection.destroy();
    const message = `${address} was node "${node}" of ClusterPeer "${peer}", and is "${secured.node}"; give each host an address or a port of its own`;
    throw new QuorateError("NetworkUnreachable", message);
  }

  async #use(link: Link): Promise<QuorateError> {
    this.#links.add(link);
    this.#options.onChange(link.peer);
    const ended = await link.ended;
    this.#links.delete(link);
    this.#options.onChange(link.peer);
    return ended;
  }

  readonly #answer: Answerer = async (link, op, body) => {
    if (op === "ping") return {};
    if (op !== "call") return this.#options.answer(link, op, body);
    if (link.address === undefined)
      throw new QuorateError("ProtocolError", "only the side that has dialled calls back");
    void this.#receive(await this.#dial(link, { purpose: "Receive", ...callBackRequest(body, "call") }));
    return {};
  };

  async #accepted(secured: Secured): Promise<void> {
    const { peer, node, connection } = secured;
    try {
      const { version, purpose, call } = linkOpening(
        messageIn(await connection.reader.next(OPENING_WITHIN_MS)),
        "opening",
      );
      const caller = this.#calls.get(call ?? "");
      if (version !== VERSION)
        throw new QuorateError("NoCommonProtocol", `the peer speaks version ${VERSION}, not ${version}; update it`);
      if (purpose === "Link") await this.#use(new Link(secured, undefined, this.#answer));
      else if (purpose === "Send") await this.#receive(secured);
      else if (caller?.link.peer === peer && caller.link.node === node && this.#calls.delete(call ?? ""))
        caller.resolve(connection);
      else throw new QuorateError("ProtocolError", "nobody waits for this connection");
    } catch (error) {
      await connection.send(refusal(error)).catch(() => {});
      await connection.finish(REFUSED_WITHIN_MS);
    }
  }

  async #receive(secured: Secured): Promise<void> {
    const { peer, node, connection } = secured;
    try {
      await this.#options.receive(secured);
    } catch (error) {
      const { reason, message } = classify(error);
      // Log TargetNotReady only at debug level: it is routine, and the sending peer retries its request.
      this.#options.log[reason === "TargetNotReady" ? "debug" : "warn"](
        { peer, peerNode: node, reason },
        `a peer's request failed: ${message}`,
      );
      await connection.send(refusal(error)).catch(() => {});
    }
    await connection.finish(OPENING_WITHIN_MS);
  }
}
