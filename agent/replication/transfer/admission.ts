import type { ClusterNode, Guest } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { Ledger } from "../../ledger/index.ts";

/** Whether a peer may change this node's copy of a guest. */
export type Verdict =
  | { readonly allowed: true }
  | { readonly allowed: false; readonly reason: string; readonly message: string };

/** The content of a watch cache, and its age. */
export interface Known<T> {
  readonly synced: boolean;
  list(): readonly T[];
  /** Since the API server's last sign of life on the stream of this cache. */
  lastSeenAgeMs(): number;
}

export interface AdmissionOptions {
  /** This node. */
  readonly node: string;
  readonly nodes: Known<ClusterNode>;
  readonly guests: Known<Guest>;
  /** Whether the guest runs on this host. */
  readonly running: (guest: string) => boolean | "unknown";
  readonly ledger?: Pick<Ledger, "knowsLaterRun">;
}

/**
 * Older knowledge does not count. A quiet stream is opened anew within 30 s. So after 35 s of silence, the API server
 * is away.
 */
export const OUT_OF_TOUCH_MS = 40_000;

/**
 * Decides which nodes may connect to this node and change its copies, from the objects of the cluster. A certificate
 * only proves an identity, and it is valid for months. A node whose ClusterNode is gone is refused as soon as this node
 * knows. Without news from the API server for `OUT_OF_TOUCH_MS`, everybody is refused.
 */
export class Admission {
  readonly #options: AdmissionOptions;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** @throws QuorateError `OutOfTouch` when it cannot be known */
  isMember(peer: string): boolean {
    const { nodes } = this.#options;
    this.#requireTouch(nodes, "ClusterNodes");
    return nodes.list().some(({ metadata }) => metadata.name === peer);
  }

  /**
   * The vmid of the Guest object with this uid; undefined when this node knows of none.
   * @throws QuorateError `OutOfTouch` when it cannot be known
   */
  vmidOf(uid: string): number | undefined {
    const { guests } = this.#options;
    this.#requireTouch(guests, "Guests");
    return guests.list().find(({ metadata }) => metadata.uid === uid)?.status?.vmid;
  }

  /**
   * Only the guest's owner may ask which versions this node has.
   * @throws QuorateError `OutOfTouch` when it cannot be known
   */
  mayList(vmid: number, from: string): Verdict {
    const { node, guests } = this.#options;
    this.#requireTouch(guests, "Guests");
    const found = guests.list().filter(({ status }) => status?.vmid === vmid);
    if (found.length === 0) return refuse("GuestNotFound", `no Guest with vmid ${vmid} is known on ${node}`);
    if (found.some(({ status }) => status?.nodeName === from)) return { allowed: true };
    return refuse(
      "NotOwner",
      `Guest "${found[0]?.metadata.name}" is owned by ${found[0]?.status?.nodeName ?? "nobody"}, not by ${from}`,
    );
  }

  /**
   * Only the guest's owner may send. It is refused on a node where the guest may run, and on the node where it last
   * ran, which has the newest disk.
   * @throws QuorateError `OutOfTouch` when it cannot be known
   */
  mayReceive(vmid: number, from: string): Verdict {
    const { node, guests, running } = this.#options;
    this.#requireTouch(guests, "Guests");
    const found = guests.list().filter(({ status }) => status?.vmid === vmid);
    const [guest] = found;
    if (guest === undefined) return refuse("GuestNotFound", `no Guest with vmid ${vmid} is known on ${node}`);
    if (found.length > 1)
      return refuse("VmidNotUnique", `${found.length} Guests have vmid ${vmid}, and volumes are named after it`);
    const { name } = guest.metadata;
    const owner = guest.status?.nodeName;
    if (owner !== from || owner === node)
      return refuse("NotOwner", `Guest "${name}" is owned by ${owner ?? "nobody"}, not by ${from}`);
    if (this.#options.ledger?.knowsLaterRun(guest))
      return refuse("NotOwner", `Guest "${name}" is from a backup of etcd, so ${from} may have an old disk of it`);
    if (running(name) !== false) return refuse("GuestRuns", `Guest "${name}" may run on ${node}`);
    if (guest.status?.lastNodeName === node)
      return refuse(
        "RanHereLast",
        `Guest "${name}" ran last on ${node}, whose disk is the newest; start it on ${from} first`,
      );
    return { allowed: true };
  }

  hasFileSystems(vmid: number): boolean {
    return this.#options.guests
      .list()
      .some(({ spec, status }) => status?.vmid === vmid && spec.container !== undefined);
  }

  #requireTouch(known: Known<unknown>, what: string): void {
    const ageMs = known.lastSeenAgeMs();
    if (known.synced && ageMs <= OUT_OF_TOUCH_MS) return;
    const since = known.synced ? `for ${Math.round(ageMs / 1000)} s` : "yet";
    const message = `node "${this.#options.node}" has received no update on the ${what} of its cluster ${since}; it refuses all peers until it does`;
    throw new QuorateError("OutOfTouch", message);
  }
}

function refuse(reason: string, message: string): Verdict {
  return { allowed: false, reason, message };
}
