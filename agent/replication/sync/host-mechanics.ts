/** `SyncMechanics` for a real host, including the prepare request between agents. */
import { record, text } from "../../runtime/index.ts";
import { HostSyncSource, HostSyncTarget, type SyncExport } from "./mechanics/index.ts";
import type { SyncMechanics, SyncParts } from "./parts.ts";

const REQUEST = record({ guest: text, id: text });
/** Sent in place of a migration's name. Agents without synchronous replication reject it. */
const CHANNEL = "synchronous";

export function hostMechanics(parts: SyncParts): SyncMechanics {
  const { replication } = parts;
  return {
    source: new HostSyncSource(parts),
    target: new HostSyncTarget(parts),
    async ask(guest, target, id, signal) {
      const channel = await (await replication.clientFor(guest, target, {})).channel({ migration: CHANNEL }, signal);
      const close = () => channel.close();
      signal.addEventListener("abort", close);
      try {
        // `SyncSource.join` validates the response.
        return (await channel.ask({ guest: guest.metadata.name, id })) as SyncExport;
      } finally {
        signal.removeEventListener("abort", close);
        close();
      }
    },
    serve(prepare) {
      replication.serveChannel(
        CHANNEL,
        async (from) => (channel) => channel.answer(async (request) => prepare(from, REQUEST(request, "request"))),
      );
    },
  };
}
