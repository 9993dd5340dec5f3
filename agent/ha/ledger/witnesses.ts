import { type ClusterNode, HOST_OFF_ANNOTATION } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { NodeCaches } from "../../caches.ts";
import type { Ledger } from "./ledger.ts";

/** What the Lease of another node shows. */
export interface WitnessReport {
  readonly node: string;
  /** See `leaseTerm`. */
  readonly term: string;
  /** Its agent has renewed it since this agent began to renew its own. */
  readonly isRenewed: boolean;
  readonly reportsRestore: boolean;
  /** Of the membership that it reports. */
  readonly ringId: string | undefined;
}

interface WitnessesOptions {
  readonly node: string;
  readonly bootId: string;
  readonly clock: Clock;
  readonly ledger: Pick<Ledger, "verification" | "setVerification">;
  readonly caches: Pick<NodeCaches, "cluster" | "nodes">;
  /** The other nodes that this host's corosync has as members. */
  readonly members: () => readonly string[];
}

/**
 * A host that was off may have missed everything that a restore has undone. So once in each boot, and again after a
 * restore, it waits until hosts with a majority of the votes have compared the objects with their ledgers. A QDevice
 * has no ledger, and does not count.
 */
export class Witnesses {
  readonly #options: WitnessesOptions;
  /** By node: its confirmation as off when the wait began. */
  #confirmations: ReadonlyMap<string, string | undefined> | undefined;
  /** By node: the last ring that this host shared with it during the wait. */
  readonly #rings = new Map<string, string>();

  constructor(options: WitnessesOptions) {
    this.#options = options;
  }

  get isVerified(): boolean {
    return this.#options.ledger.verification.verifiedBootId === this.#options.bootId;
  }

  /** Call this about once a second. @param ringId undefined unless this host has quorum, and holds its Lease */
  observe(ringId: string | undefined): void {
    const { caches, members } = this.#options;
    if (!this.isVerified)
      this.#confirmations ??= new Map(caches.nodes().map((node) => [node.metadata.name, offConfirmationOf(node)]));
    if (ringId === undefined) return;
    if (this.isVerified) this.#record();
    else for (const node of members()) this.#rings.set(node, ringId);
  }

  /** Call this during a restore. A restored Lease may report the same ring. */
  forget(): void {
    this.#rings.clear();
  }

  /**
   * Call this after a gap in renewals, which can hide both a backup and its restore. A pair is exempt, because it would
   * start nothing while one agent is down.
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

  /** Whether a host that is no member left before this one did, reported after its return, or was given up. */
  #isExcused({ node: name, term, ringId }: WitnessReport): boolean {
    const { caches, clock, ledger } = this.#options;
    const node = caches.nodes().find(({ metadata }) => metadata.name === name);
    if (node === undefined || ledger.verification.absent?.includes(name) !== false) return true;
    if (ringId !== undefined && ringId === this.#rings.get(name)) return true;
    if (Date.parse(caches.cluster()?.spec.quorumOverride?.expirationTime ?? "") > clock.wallMs()) return true;
    const said = offConfirmationOf(node);
    // The fence that follows a confirmation changes the term.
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
