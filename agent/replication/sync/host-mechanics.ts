/** Connects synchronous replication to a real host's QEMU and storages, and to the other node's agent. */
import { SYNC_CHANNEL, syncRequest } from "../../peer/index.ts";
import { HostSyncSource, HostSyncTarget, type SyncExport } from "./mechanics/index.ts";
import type { SyncMechanics, SyncParts } from "./parts.ts";

export function hostMechanics(parts: SyncParts): SyncMechanics {
  const { replication } = parts;
  return {
    source: new HostSyncSource(parts),
    target: new HostSyncTarget(parts),
    async ask(guest, target, id, signal) {
      const channel = await (await replication.clientFor(guest, target, {})).channel(
        { migration: SYNC_CHANNEL },
        signal,
      );
      const close = () => channel.close();
      signal.addEventListener("abort", close);
      try {
        // The cast is safe because `SyncSource.join` validates the target's response before using it.
        return (await channel.ask({ guest: guest.metadata.name, id })) as SyncExport;
      } finally {
        signal.removeEventListener("abort", close);
        close();
      }
    },
    serve(prepare) {
      replication.serveChannel(
        SYNC_CHANNEL,
        async (from) => (channel) => channel.answer(async (request) => prepare(from, syncRequest(request, "request"))),
      );
    },
  };
}
