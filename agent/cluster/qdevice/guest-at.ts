import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { type Guest, networksOf } from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";
import { macAddressOf } from "../../guests/drivers/index.ts";
import type { Host } from "../../host/index.ts";

const DISCARD_PORT = 9;
/** How long to wait for an ARP or neighbour discovery reply. */
const ANSWER_MS = 300;

/**
 * Finds the guest that has this IP address or host name. Quorate knows guests' MAC addresses, but guests choose their
 * own IP addresses, so the address is resolved to a MAC address first.
 * @returns undefined also if the guest is stopped, or behind a router
 */
export async function guestAt(
  server: string,
  guests: readonly Guest[],
  host: Host,
  clock: Clock,
): Promise<string | undefined> {
  const owners = new Map(
    guests.flatMap(({ metadata: { name, namespace = "" }, spec, status }) =>
      networksOf(spec).map((network) => [
        network.macAddress?.toLowerCase() ?? macAddressOf({ name, namespace }, status?.vmid ?? 0, network.name),
        name,
      ]),
    ),
  );
  const found = owners.size === 0 ? undefined : await lookup(server).catch(() => undefined);
  if (found === undefined) return undefined;
  // An empty UDP packet makes the kernel resolve the QDevice server's MAC address, which `ip neighbour` then shows.
  await using socket = createSocket(found.family === 6 ? "udp6" : "udp4").on("error", () => {});
  socket.send("", DISCARD_PORT, found.address);
  await clock.sleep(ANSWER_MS);
  const { stdout } = await host.run("ip", ["neighbour", "show", "to", found.address], { timeoutMs: 5_000 });
  return [...owners].find(([mac]) => stdout.includes(`lladdr ${mac}`))?.[1];
}
