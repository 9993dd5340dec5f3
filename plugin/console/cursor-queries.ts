import { Transform } from "node:stream";

const QUERY = "\x1b[6n";

/**
 * Filters cursor position queries, which BusyBox sends with each prompt, out of a guest's console output. With piped
 * input, nothing reads the terminal's replies, so they would appear as typed text in the user's shell.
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
