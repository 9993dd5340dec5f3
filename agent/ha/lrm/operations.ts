/** Executes the LRM's starts, stops and moves of guests, including live migrations. */
import { type ChosenData, GUEST_SHUT_DOWN, isOnDemand, resultMessage } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { NodeCaches } from "../../caches.ts";
import type { GuestWatch } from "../../guests/drivers/index.ts";
import type { LiveMigrations } from "../../operations/migration/index.ts";
import type { GuestOwner, StartPermit } from "../../operations/owner/index.ts";
import type { NodeSync } from "../../replication/sync/index.ts";
import type { SelfShutdowns } from "./self-shutdowns.ts";

export interface OperationsParts {
  readonly caches: NodeCaches;
  readonly owner: GuestOwner;
  readonly guests: GuestWatch;
  readonly moves: LiveMigrations;
  readonly sync: Pick<NodeSync, "beforeMove"> | undefined;
}

/**
 * The LRM's operations on the guests of this host. Each one resolves when its result has been checked. No guest is
 * started or moved while the outcome of its last live migration is still open.
 */
export class GuestOperations {
  readonly #parts: OperationsParts;
  readonly #shutdowns: SelfShutdowns;
  readonly #permit: StartPermit;

  constructor(parts: OperationsParts, shutdowns: SelfShutdowns, permit: StartPermit) {
    this.#parts = parts;
    this.#shutdowns = shutdowns;
    this.#permit = permit;
  }

  async start(guest: string, uid: string, signal: AbortSignal, chosen?: ChosenData): Promise<void> {
    const { owner, moves, guests } = this.#parts;
    moves.requireStartable(guest);
    // Do not restart a manually controlled guest that shut itself down during a migration. The CRM sends a start
    // command whenever a migration is cancelled.
    const staysOff = this.#runsOnDemand(guest) && (await this.#hasShutDown(guest));
    this.#shutdowns.forget(guest);
    if (staysOff) throw shutDown(guest);
    await owner.start(guest, uid, signal, this.#permit, chosen);
    // Publish the Guest's status at once. If that fails, the periodic status update does it.
    await guests.reportNow(guest).catch(() => undefined);
  }

  stop(guest: string, options: { timeoutSeconds?: number }, signal: AbortSignal): Promise<void> {
    return this.#parts.owner.stop(guest, options, signal);
  }

  forceStop(guest: string): void {
    this.#parts.owner.forceStop(guest);
  }

  isStopSlow(guest: string): boolean {
    return this.#parts.owner.isStopSlow(guest);
  }

  handOver(guest: string, signal: AbortSignal): Promise<void> {
    return this.#parts.owner.handOver(guest, signal);
  }

  /** Moves a guest to the node `target`. Resolves once it has left, with a message for the command's result. */
  move(guest: string, target: string, mode: "live" | "restart", signal: AbortSignal): Promise<string | undefined> {
    return this.#move(guest, target, mode, signal).catch(async (error: unknown) => {
      throw (await this.#hasShutDown(guest)) ? shutDown(guest) : error;
    });
  }

  async #move(guest: string, target: string, mode: "live" | "restart", signal: AbortSignal) {
    const { owner, moves, guests, caches, sync } = this.#parts;
    const { command } = caches.record(guest) ?? {};
    await moves.settled(guest, signal);
    if (command?.data !== undefined && command.targetNodeName === target) {
      await owner.forwardCopy(guest, target, command.data, signal);
      return undefined;
    }
    const isLive = () => mode === "live" && guests.running(guest) !== false;
    await sync?.beforeMove(guest, isLive(), signal);
    if (command && isLive()) {
      await moves.send(guest, target, command, signal);
      return undefined;
    }
    if (mode === "live" && this.#runsOnDemand(guest) && (await this.#hasShutDown(guest))) throw shutDown(guest);
    await owner.move(guest, target, mode, signal, async () => {
      if (!(await this.#hasShutDown(guest))) await this.#shutdowns.stopping(guest);
    });
    return this.#shutdowns.ranIntoMove(guest) ? resultMessage(shutDown(guest)) : undefined;
  }

  #runsOnDemand(guest: string): boolean {
    const { caches } = this.#parts;
    return caches.resource(guest) === undefined && isOnDemand(caches.guest(guest)?.spec.runStrategy ?? "Unset");
  }

  async #hasShutDown(guest: string): Promise<boolean> {
    if (!this.#shutdowns.ranIntoMove(guest)) return false;
    await this.#parts.guests.observe().catch(() => undefined);
    return this.#parts.guests.running(guest) === false;
  }
}

function shutDown(guest: string): QuorateError {
  return new QuorateError(GUEST_SHUT_DOWN, `"${guest}" shut down or failed while it was being moved`);
}
