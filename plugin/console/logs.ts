import { once } from "node:events";
import type { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { newInLog, readBytes, readMessage } from "../../controllers/relay/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { sanitize, streamSanitizer } from "../shared/sanitize.ts";
import { openGuest, stayConnected } from "./guest.ts";
import type { SessionContext } from "./session.ts";

/** The most console log bytes to accept from an agent. Agents keep less than this. */
const MAX_LOG_BYTES = 4 * 1024 * 1024;

/**
 * Prints a guest's serial console log from its current node. Unless `raw` is set, control characters are sanitized even
 * in a pipe, which often ends at a terminal.
 */
export async function printLog(
  place: SessionContext,
  name: string,
  { follow, raw }: { follow: boolean; raw: boolean },
) {
  const text = streamSanitizer();
  const print = async (piece?: Buffer) => {
    if (!process.stdout.write(raw ? (piece ?? "") : text(piece))) await once(process.stdout, "drain");
  };
  if (!follow) {
    const { tunnel } = await openGuest(place, { name, type: "Log" });
    await print(await nextPiece(tunnel).finally(() => tunnel.destroy()));
    return print();
  }
  let seen: Buffer = Buffer.alloc(0);
  const use = async (tunnel: Duplex) => {
    // The agent resends the whole console log on each reconnect, so print only the part that is new.
    const log = await nextPiece(tunnel);
    await print(newInLog(seen, log));
    for (seen = log; ;) {
      const piece = await nextPiece(tunnel);
      seen = Buffer.concat([seen, piece]).subarray(-MAX_LOG_BYTES);
      await print(piece);
    }
  };
  const tell = (line: string) => process.stderr.write(`[${sanitize(line)}]\n`);
  await stayConnected(place, { name, type: "Log", follow }, { use, tell, wait: false });
}

async function nextPiece(tunnel: Duplex): Promise<Buffer> {
  const bytes = await readMessage(tunnel);
  if (bytes > MAX_LOG_BYTES) throw new QuorateError("ProtocolError", `the agent announces a log of ${bytes} bytes`);
  return buffer(readBytes(tunnel, bytes));
}
