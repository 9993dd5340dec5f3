/**
 * Searches a FailoverTest clone's console log for the expected text. The log may hold secrets, so it stays on the host.
 */
import {
  CONSOLE_PRINTED,
  CONSOLE_TEXT_ANNOTATION,
  conditionOf,
  findCondition,
  GUESTS,
  type Guest,
} from "../../../crds/index.ts";
import { rfc3339 } from "../../../lib/kube/index.ts";
import type { NodeContext } from "../../context.ts";
import { type Guests, guestDefinition } from "../../guests/drivers/index.ts";
import { runReconciler, writeStatusByUid } from "../../runtime/index.ts";

const POLL_MS = 500;

/**
 * Sets `CONSOLE_PRINTED` on a FailoverTest's cloned Guest once its console log has the text that the test expects.
 * Clone names are unique, so the log of an earlier test cannot match.
 */
export function watchDrills(
  context: NodeContext,
  drivers: Pick<Guests, "console">,
  signal: AbortSignal,
): Promise<void> {
  const { caches, clock, namespace, node } = context;
  const awaited = (guest: Guest) =>
    guest.status?.nodeName === node && guest.status.state === "Running" && !findCondition(guest, CONSOLE_PRINTED)
      ? guest.metadata.annotations?.[CONSOLE_TEXT_ANNOTATION]
      : undefined;
  const fingerprints = () =>
    new Map(caches.guests().flatMap((guest) => (awaited(guest) ? [[guest.metadata.name, "waits"]] : [])));
  const reconcile = async (name: string) => {
    const guest = caches.guest(name);
    const text = guest && awaited(guest);
    if (guest === undefined || text === undefined) return undefined;
    const definition = guestDefinition(guest, namespace);
    const log = await drivers.console(definition)?.log(definition);
    if (log?.includes(text) !== true) return { requeueAfterMs: POLL_MS };
    const finding = {
      type: CONSOLE_PRINTED,
      status: "True",
      reason: "Printed",
      message: "the text has appeared",
    } as const;
    const conditions = [conditionOf(finding, [], guest.metadata.generation, rfc3339(clock.wallMs()))];
    await writeStatusByUid(context, GUESTS, guest, { conditions }, { manager: "/drill" });
    return undefined;
  };
  return runReconciler(context, { name: "drills", fingerprints, reconcile }, signal);
}
