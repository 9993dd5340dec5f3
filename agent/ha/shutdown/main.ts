import { systemClock } from "../../../lib/clock.ts";
import { processLog } from "../../../lib/log.ts";
import { Guests } from "../../guests/drivers/index.ts";
import { localHost } from "../../host/index.ts";
import { KeeperClient, SOCKET_PATH } from "../../keeper/index.ts";
import { endHost } from "./end-host.ts";

/**
 * Handles the guests at the beginning of a host shutdown, as the stop command of quorate-shutdown.service. Does nothing
 * if only that service is being stopped.
 */
export async function main(): Promise<void> {
  const host = localHost();
  const guests = new Guests({ host, storage: () => undefined });
  await endHost({
    host,
    clock: systemClock,
    log: processLog("host-shutdown"),
    guests: {
      running: () => guests.remaining(),
      stopMachines: (timeoutSeconds, onKill) => guests.stopMachines(timeoutSeconds, onKill),
    },
    keeper: new KeeperClient(host.path(SOCKET_PATH), { timeoutMs: 5_000 }),
  });
}
