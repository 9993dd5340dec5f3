import { KEYS_NAMESPACE } from "../../crds/index.ts";
import type { NodeCaches } from "../caches.ts";
import { type Guests, guestProcess } from "../guests/index.ts";
import type { Images } from "../images/index.ts";
import type { NodeAgentOptions } from "../options.ts";
import { ConsoleSessions } from "./sessions.ts";

/** The sessions of this node, served by the other parts of its agent. */
export function nodeConsoles(
  { client, clock, log, namespace, node, random }: NodeAgentOptions,
  { caches, drivers, images }: { caches: NodeCaches; drivers: Guests; images: Images },
): ConsoleSessions {
  return new ConsoleSessions({
    ...{ client, clock, log, namespace, node, random },
    // The relay is in the namespace of the release, as the keys are.
    relayNamespace: () => caches.corosyncConfig()?.data?.[KEYS_NAMESPACE],
    guest: (name) => caches.guest(name),
    console: (guest) => {
      const process = guestProcess(guest, namespace);
      return process && drivers.console(process);
    },
    receiveImage: (name, data, signal) => images.receive(name, data, signal),
  });
}
