/** Connects the LRM's work with the owner of the guests, and with live migration. */
import { GUEST_SHUT_DOWN, isOnDemand, resultMessage } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import type { NodeCaches } from "../../caches.ts";
import type { GuestWatch } from "../../guests/drivers/index.ts";
import type { LiveMoves } from "../../guests/migration/index.ts";
import type { GuestOwner } from "../../guests/owner/index.ts";
import type { NodeSync } from "../../replication/sync/index.ts";
import type { SelfShutdowns } from "./self-shutdowns.ts";
import type { GuestOperations } from "./work.ts";

export interface OperationsParts {
  readonly caches: NodeCaches;
  readonly owner: GuestOwner;
  readonly guests: GuestWatch;
  readonly moves?: LiveMoves | undefined;
  readonly sync?: Pick<NodeSync, "beforeMove"> | undefined;
}

/** The LRM's guest operations. An unresolved live migration on this host blocks its guest's starts and moves. */
export function operationsOf(parts: OperationsParts, shutdowns: SelfShutdowns): GuestOperations {
  const { owner, moves, guests, caches } = parts;
  const runsOnDemand = (guest: string) =>
    caches.resource(guest) === undefined && isOnDemand(caches.guest(guest)?.spec.runStrategy ?? "Unset");
  const hasShutDown = async (guest: string) => {
    if (!shutdowns.ranIntoMove(guest)) return false;
    await guests.observe().catch(() => undefined);
    return guests.running(guest) === false;
  };

  const move: GuestOperations["move"] = async (guest, target, mode, signal) => {
    const { command } = caches.record(guest) ?? {};
    await moves?.settled(guest, signal);
    await parts.sync?.beforeMove(guest, signal);
    if (mode === "live" && moves && command && guests.running(guest) !== false) {
      await moves.send(guest, target, command, signal);
      return undefined;
    }
    if (mode === "live" && runsOnDemand(guest) && (await hasShutDown(guest))) throw shutDown(guest);
    await owner.move(guest, target, mode, signal, async () => {
      if (!(await hasShutDown(guest))) await shutdowns.stopping(guest);
    });
    return shutdowns.ranIntoMove(guest) ? resultMessage(shutDown(guest)) : undefined;
  };

  return {
    start: async (guest, ...how) => {
      moves?.requireStartable(guest);
      // A move that is cancelled ends with a command to start.
      const staysOff = runsOnDemand(guest) && (await hasShutDown(guest));
      shutdowns.forget(guest);
      if (staysOff) throw shutDown(guest);
      await owner.start(guest, ...how);
      // If this fails, the periodic report publishes the state.
      await guests.reportNow(guest).catch(() => undefined);
    },
    stop: (...asked) => owner.stop(...asked),
    handOver: (...asked) => owner.handOver(...asked),
    move: (guest, ...how) =>
      move(guest, ...how).catch(async (error: unknown) => {
        throw (await hasShutDown(guest)) ? shutDown(guest) : error;
      }),
  };
}

function shutDown(guest: string): QuorateError {
  return new QuorateError(GUEST_SHUT_DOWN, `"${guest}" shut down or failed while it was being moved`);
}
