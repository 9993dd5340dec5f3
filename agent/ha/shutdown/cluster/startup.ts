import { findCondition, type Guest } from "../../../../crds/index.ts";
import type { NodeContext } from "../../../context.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { BootGuest } from "../../lrm/step/index.ts";
import { readShutdownRecord, type ShutdownRecord } from "./record.ts";

type Context = Pick<NodeContext, "node" | "host" | "clock" | "caches">;

/** How long an agent waits for the other hosts of a cluster shutdown to boot. */
export const PEERS_WITHIN_MS = 300_000;

/** The first boot after a cluster shutdown, in which the guests that ran start again, in order across the hosts. */
export class ClusterStartup {
  readonly #context: Context;
  #record: ShutdownRecord | undefined;
  #waitsUntil = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  async load(bootId: string): Promise<void> {
    const record = await readShutdownRecord(this.#context.host);
    this.#record = record?.bootIds.includes(bootId) ? undefined : record;
    this.#waitsUntil = this.#context.clock.elapsedMs() + PEERS_WITHIN_MS;
  }

  /**
   * The hosts for which the LRM must still wait, because their guests have a place in the start order.
   * @param members the other members of corosync
   */
  awaited(members: readonly string[]): readonly string[] {
    const { caches, clock } = this.#context;
    if (this.#record === undefined || clock.elapsedMs() >= this.#waitsUntil) return [];
    const ordered = this.#record.guests.flatMap(({ name }) => {
      const guest = caches.guest(name);
      return guest?.spec.startOrder === undefined ? [] : guest.status?.nodeName;
    });
    const isBack = (peer: string) => members.includes(peer) && this.#hasBooted(peer);
    return this.#record.peers.filter((peer) => ordered.includes(peer) && caches.node(peer) && !isBack(peer));
  }

  /** Whether the guest ran before the shutdown. It then starts as if it had `spec.onBoot`. */
  resumes(guest: string): boolean {
    return this.#record?.guests.some(({ name }) => name === guest) === true;
  }

  /** The guests that other hosts start, as entries of this host's boot order. */
  remoteGuests(): BootGuest[] {
    const { caches, clock, node } = this.#context;
    return (this.#record?.guests ?? []).flatMap(({ name, startTime: before }) => {
      const guest = caches.guest(name);
      const { nodeName = node, state, startTime = before, vmid = 0 } = guest?.status ?? {};
      if (guest === undefined || nodeName === node || !this.#hasBooted(nodeName) || !this.#isWanted(guest)) return [];
      const { startOrder: order, startDelaySeconds } = guest.spec;
      // If the API server went down first, the status still shows the run from before the shutdown.
      const running =
        startTime !== before && state === "Running" && findCondition(guest, "Ready")?.reason !== "WaitingForCopy";
      // The start time comes from another clock, which may be ahead.
      const ranMs = running ? Math.max(0, clock.wallMs() - Date.parse(startTime)) : 0;
      const delay = Math.max(0, startDelaySeconds * 1000 - ranMs);
      return { id: name, vmid, ...(order !== undefined && { order }), delay, onBoot: false, running, isRemote: true };
    });
  }

  /** Ends the startup because another shutdown begins. @returns the hosts and guests that it still awaits */
  interrupt(): { peers: string[]; guests: Guest[] } {
    const peers = this.#record?.peers.filter((peer) => !this.#hasBooted(peer)) ?? [];
    const { guests = [] } = this.#record ?? {};
    this.#record = undefined;
    const unstarted = guests.flatMap(({ name, startTime }) => {
      const guest = this.#context.caches.guest(name);
      return guest?.status?.startTime === startTime ? guest : [];
    });
    return { peers, guests: unstarted };
  }

  /** Call when this host's guests have started. */
  async finish(): Promise<void> {
    if (this.#record === undefined) return;
    await this.#context.host.removeFile(PATHS.clusterShutdown);
    this.#record = undefined;
  }

  #hasBooted(node: string): boolean {
    const bootId = this.#context.caches.node(node)?.status?.agent?.bootId;
    return (
      bootId !== undefined && this.#record?.peers.includes(node) === true && !this.#record.bootIds.includes(bootId)
    );
  }

  #isWanted({ metadata, spec }: Guest): boolean {
    const { caches } = this.#context;
    const resource = caches.resource(metadata.name);
    if (resource === undefined) return spec.runStrategy !== "Halted";
    return resource.spec.state === "Started" && caches.cluster()?.spec.ha.disarm === undefined;
  }
}
