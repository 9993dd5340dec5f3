import { type ClusterNode, HOST_OFF_ANNOTATION } from "../../../crds/index.ts";
import type { NodeCaches } from "../../caches.ts";
import type { NodeContext } from "../../context.ts";
import type { Ledger } from "./ledger.ts";

/** What the Lease of another node shows. */
export interface WitnessReport {
  readonly node: string;
  /** See `leaseTerm`. */
  readonly term: string;
  /** The node's agent has renewed its Lease since this agent's own renewals began. */
  readonly isRenewed: boolean;
  readonly reportsRestore: boolean;
  /** The corosync ring id in the node's membership report. */
  readonly ringId: string | undefined;
}

interface WitnessesOptions extends Pick<NodeContext, "node" | "clock"> {
  readonly bootId: string;
  readonly ledger: Pick<Ledger, "verification" | "setVerification">;
  readonly caches: Pick<NodeCaches, "cluster" | "nodes">;
  /** The other nodes that this host's corosync has as members. */
  readonly members: () => readonly string[];
}

/**
 * Rules out an undetected etcd restore. A host that was off may have missed every change that the restore undid. So
 * after each boot or restore, starts wait until hosts with a majority of the votes have compared the objects with their
 * ledgers. A QDevice has no ledger, and does not count.
 */
export class Witnesses {
  readonly #options: WitnessesOptions;
  /** By node: its `confirm-off` annotation when the wait began. */
  #confirmations: ReadonlyMap<string, string | undefined> | undefined;
  /** By node: the last ring that this host shared with it during the wait. */
  readonly #rings = new Map<string, string>();

  constructor(options: WitnessesOptions) {
    this.#options = options;
  }

  get isVerified(): boolean {
    return this.#options.ledger.verification.verifiedBootId === this.#options.bootId;
  }

  /** Tracks the membership, once a second. @param ringId undefined unless this host has quorum and its Lease */
  observe(ringId: string | undefined): void {
    const { caches, members } = this.#options;
    if (!this.isVerified)
      this.#confirmations ??= new Map(caches.nodes().map((node) => [node.metadata.name, offConfirmationOf(node)]));
    if (ringId === undefined) return;
    if (this.isVerified) this.#record();
    else for (const node of members()) this.#rings.set(node, ringId);
  }

  /** Discards the recorded ring ids after an etcd restore, because a restored Lease may report the same one. */
  forget(): void {
    this.#rings.clear();
  }

  /**
   * Requires a new verification after a gap in Lease renewals, which can hide both a backup and its restore. Two-node
   * clusters are exempt, because they could then start nothing while one agent is down.
   */
  expire(): void {
    const { caches, ledger } = this.#options;
    if (this.isVerified && caches.nodes().length > 2)
      ledger.setVerification(undefined, ledger.verification.absent ?? []);
  }

  /** @returns the nodes that are still awaited. With none, the objects count as verified. */
  verify(testimonies: readonly WitnessReport[]): string[] {
    if (this.isVerified) return [];
    const awaited = this.#awaited(testimonies);
    if (awaited.length === 0) this.#record();
    return awaited.sort();
  }

  #awaited(testimonies: readonly WitnessReport[]): string[] {
    const { node: own, caches } = this.#options;
    const members = this.#options.members();
    const renewed = testimonies.filter(({ isRenewed }) => isRenewed);
    const objecting = renewed.filter(({ node, reportsRestore }) => reportsRestore && members.includes(node));
    if (objecting.length > 0) return objecting.map(({ node }) => node);
    const heard = new Set([own, ...renewed.flatMap(({ node, reportsRestore }) => (reportsRestore ? [] : node))]);
    const votes = (nodes: readonly ClusterNode[]) => nodes.reduce((sum, { status }) => sum + (status?.votes ?? 0), 0);
    if (2 * votes(caches.nodes().filter(({ metadata }) => heard.has(metadata.name))) > votes(caches.nodes())) return [];
    const mayKnowMore = testimonies.flatMap((testimony) => (this.#isExcused(testimony) ? [] : testimony.node));
    return [...new Set([...members, ...mayKnowMore])].filter((node) => !heard.has(node));
  }

  /** Whether an absent host need not report: it left before this one, shared a ring since, or was declared off. */
  #isExcused({ node: name, term, ringId }: WitnessReport): boolean {
    const { caches, clock, ledger } = this.#options;
    const node = caches.nodes().find(({ metadata }) => metadata.name === name);
    if (node === undefined || ledger.verification.absent?.includes(name) !== false) return true;
    if (ringId !== undefined && ringId === this.#rings.get(name)) return true;
    if (Date.parse(caches.cluster()?.spec.quorumOverride?.expirationTime ?? "") > clock.wallMs()) return true;
    const said = offConfirmationOf(node);
    // Accept a new confirmation for any Lease term, because the fence that follows it changes the term.
    const isNew = this.#confirmations !== undefined && said !== this.#confirmations.get(name);
    return said === term || (said !== undefined && isNew);
  }

  #record(): void {
    const { node: own, bootId, caches, ledger } = this.#options;
    const present = [own, ...this.#options.members()];
    const absent = caches.nodes().flatMap(({ metadata: { name } }) => (present.includes(name) ? [] : name));
    this.#confirmations = undefined;
    this.#rings.clear();
    ledger.setVerification(bootId, absent.sort());
  }
}

function offConfirmationOf({ metadata }: ClusterNode): string | undefined {
  return metadata.annotations?.[HOST_OFF_ANNOTATION];
}
