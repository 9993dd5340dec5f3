/** The link between two sites. Sockets, certificates and streams are simulated; the request handlers are real. */
import type { PeerNetwork } from "../../agent/mirrors/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { PoolAccess } from "../disks/pool-access.ts";
import type { Transfers } from "../disks/transfers.ts";
import type { Process } from "../process.ts";

type Ends = Parameters<PeerNetwork>[0];

interface End {
  readonly site: string;
  readonly node: string;
  readonly agent: Process;
  readonly ends: Ends;
}

/** The one-way latency between the sites. */
const DELAY_MS = 50;
/** How long an agent takes to notice that its connection to the other site is cut. */
const NOTICED_MS = 5_000;

/** The simulated network between two sites. Each site's ClusterPeer is named after the other site. */
export class SiteLink {
  isUp = true;
  readonly #transfers: Transfers;
  /** By node: its agent's endpoint for requests from the other site. */
  readonly #ends = new Map<string, End>();
  readonly #isCut: (node: string) => boolean;

  /** @param isCut whether a host has lost its whole network */
  constructor(transfers: Transfers, isCut: (node: string) => boolean = () => false) {
    this.#isCut = isCut;
    this.#transfers = transfers;
  }

  /** Creates one agent's simulated connections to the other site. */
  of(site: string, access: PoolAccess): PeerNetwork {
    const { agent, pool } = access;
    return (ends) => {
      const own = { site, node: pool.node, agent, ends };
      this.#ends.set(pool.node, own);
      let open: string[] = [];
      let seenMs = agent.elapsedMs();
      const reached = () => [...this.#ends].flatMap(([node, end]) => (this.#joins(own, end) ? [node] : []));
      return {
        keep: async (_identity, peers) => {
          const now = reached();
          if (open.every((node) => now.includes(node))) seenMs = agent.elapsedMs();
          if (now.join() === open.join() || (seenMs < agent.elapsedMs() && agent.elapsedMs() - seenMs < NOTICED_MS))
            return;
          open = now;
          for (const { name } of peers) ends.onChange(name);
        },
        of: (peer) => open.map((node) => ({ peer, node, ask: (op, body = {}) => this.#ask(own, node, op, body) })),
        failureOf: () => undefined,
        close: async () => undefined,
        target: ({ metadata, spec, status }, node) => {
          const sender = {
            peer: site,
            name: metadata.name,
            id: spec.id,
            epoch: status?.epoch ?? 0,
            vmid: status?.vmid ?? 0,
          };
          return this.#transfers.to(access, node, () => {
            const end = this.#ends.get(node);
            return (
              end && { agent: end.agent, answer: async (request, over) => end.ends.requests(sender, over)(request) }
            );
          });
        },
      };
    };
  }

  #joins(one: End, other: End | undefined): other is End {
    if (!this.isUp || other === undefined || other.site === one.site) return false;
    return other.agent.runs && !this.#isCut(one.node) && !this.#isCut(other.node);
  }

  async #ask(own: End, node: string, op: string, body: object): Promise<unknown> {
    const end = this.#ends.get(node);
    const lost = async () => {
      await own.agent.sleep(NOTICED_MS);
      throw new QuorateError("ConnectionLost", `node "${node}" of the peer is silent`);
    };
    await own.agent.sleep(DELAY_MS);
    if (!this.#joins(own, end)) return lost();
    const over = new AbortController();
    const silent = own.agent.sleep(NOTICED_MS, over.signal).then(lost);
    const answer = await Promise.race([end.ends.answer({ peer: own.site }, op, body), silent]).finally(() =>
      over.abort(),
    );
    await own.agent.sleep(DELAY_MS);
    return this.#joins(own, end) ? JSON.parse(JSON.stringify(answer)) : lost();
  }
}
