import { KEYS_NAMESPACE } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import type { Inventory } from "../../disks/inventory/index.ts";
import { type Guests, guestProcess } from "../../guests/drivers/index.ts";
import type { Images } from "../../guests/images/index.ts";
import { type NodeHistory, Pools } from "../../guests/usage/index.ts";
import type { DiskExports } from "../../storage/exports/index.ts";
import { ConsoleSessions } from "./sessions.ts";

interface Parts {
  readonly drivers: Guests;
  readonly exports: DiskExports;
  readonly images: Images;
  readonly history: NodeHistory;
  readonly inventory: Inventory;
}

export function nodeConsoles(
  context: NodeContext,
  { drivers, exports, images, history, inventory }: Parts,
): Pick<ConsoleSessions, "run"> {
  const { client, clock, log, namespace, node, random, caches, storages } = context;
  const pools = new Pools({
    clock,
    storages: () => (caches.cluster()?.spec.storages ?? []).flatMap(({ name }) => storages.of(name) ?? []),
    reports: () => inventory.storages,
  });
  return new ConsoleSessions({
    client,
    clock,
    log,
    namespace,
    node,
    random,
    // The console relay, which connects users to agents, runs in the namespace of the corosync key's Secret.
    relayNamespace: () => caches.corosyncConfig()?.data?.[KEYS_NAMESPACE],
    guest: (name) => caches.guest(name),
    console: (guest) => {
      const process = guestProcess(guest, namespace);
      return process && drivers.console(process);
    },
    receiveImage: (name, data, signal) => images.receive(name, data, signal),
    usage: { history, pools },
    exports,
  });
}
