import type { WireVolume } from "./protocol.ts";
import type { WireFormat } from "./wire-format.ts";

/**
 * Version 2 of the protocol between agents sends the messages of `protocol.ts` untranslated. It identifies volumes by
 * Guest uid, and the receiver looks up the vmid.
 */
export const VERSION_2: WireFormat = {
  version: 2,
  readRequest: (message) => message,
  writeRequest: (request) =>
    request.op === "describe"
      ? { ...request, volumes: request.volumes.map(byGuest) }
      : { ...request, volume: byGuest(request.volume) },
  readResult: (_, result) => result,
  writeResult: (_, result) => result,
};

function byGuest({ guest, volume, storage }: WireVolume): WireVolume {
  return { ...(guest === undefined ? {} : { guest }), volume, storage };
}
