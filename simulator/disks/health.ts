import type { ApiLink } from "../api/api-link.ts";
import type { Stage } from "../stage.ts";

/**
 * For how long hosts and controllers have been without a fault. The rules on data ask nothing of a part that could not
 * know or act.
 */
export class Health {
  readonly #world: Stage;
  /** Virtual milliseconds of the last look that found a fault. */
  readonly #faultAt = new Map<string, number>();
  readonly #lives = new Map<string, number>();

  constructor(world: Stage) {
    this.#world = world;
  }

  /** Call it after each operation, and every second. */
  check(): void {
    const { nodes, pods, disks, network, time } = this.#world;
    const note = (part: string, isWell: boolean, life = 0) => {
      if (!isWell || life !== this.#lives.get(part)) this.#faultAt.set(part, time.now);
      this.#lives.set(part, life);
    };
    const leader = pods.find(({ leads }) => leads);
    note("control", leader !== undefined && isQuick(leader.link), leader?.life);
    for (const host of nodes.values()) {
      const { name, agentRuns, link, life, goesDown } = host;
      note(`agent ${name}`, agentRuns && isQuick(link), life);
      note(`member ${name}`, !goesDown && !network.isUneven && this.#world.isMember(name));
      note(`pool ${name}`, disks.pool(name).state === "Available" && !disks.sync.nearlyFull.has(name));
      note(`link ${name}`, !disks.transfers.cut.has(name) && !disks.transfers.slow.has(name));
      const isSlow = disks.transfers.slow.has(name) && !disks.transfers.slowWhenFull.has(name);
      note(`differences ${name}`, !disks.transfers.cut.has(name) && !isSlow);
      const isApart = (other: string) =>
        !disks.transfers.cut.has(other) &&
        !this.#world.host(other).link.state.cut &&
        !disks.transfers.reaches(name, other);
      note(`cable ${name}`, !disks.transfers.cut.has(name) && !this.#world.names.some(isApart));
    }
  }

  /** The controllers have led without a fault for so long. */
  controls(ms: number): boolean {
    return this.#isWell("control", ms);
  }

  /** Its agent has run and reached the API server for so long, and its pool has worked. */
  serves(node: string, ms: number): boolean {
    return this.#isWell(`agent ${node}`, ms) && this.#isWell(`pool ${node}`, ms);
  }

  /** Its agent has run for so long, in a ring with a majority. */
  isOnline(node: string, ms: number): boolean {
    return this.#isWell(`agent ${node}`, ms) && this.#isWell(`member ${node}`, ms);
  }

  /** Its network for copies has worked at full speed for so long. */
  transfers(node: string, ms: number): boolean {
    return this.#isWell(`link ${node}`, ms);
  }

  /** As `transfers`, but full streams may be slow. */
  getsDifferences(node: string, ms: number): boolean {
    return this.#isWell(`differences ${node}`, ms);
  }

  /** Within this time, it could not send to some host that others could reach. */
  isCut(node: string, ms: number): boolean {
    return !this.#isWell(`cable ${node}`, ms);
  }

  #isWell(part: string, ms: number): boolean {
    return (this.#faultAt.get(part) ?? 0) < this.#world.time.now - ms;
  }
}

function isQuick({ isGood, state }: ApiLink): boolean {
  return isGood && state.watchLagMs === 0;
}
