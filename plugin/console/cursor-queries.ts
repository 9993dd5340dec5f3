import { Transform } from "node:stream";

const QUERY = "\x1b[6n";

/**
 * Drops requests for the cursor's position, which BusyBox sends with each prompt. With piped input, the terminal's
 * reply would go to the user's shell.
 */
export function withoutCursorQueries(): Transform {
  let pending = "";
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      const text = (pending + chunk.toString("latin1")).replaceAll(QUERY, "");
      const tail = text.slice(text.lastIndexOf("\x1b"));
      pending = QUERY.startsWith(tail) ? tail : "";
      done(null, Buffer.from(text.slice(0, text.length - pending.length), "latin1"));
    },
  });
}
