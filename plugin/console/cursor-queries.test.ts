import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { it } from "node:test";
import { withoutCursorQueries } from "./cursor-queries.ts";

it("drops only cursor queries, wherever the output is split", async () => {
  const output = Buffer.from("/ # \x1b[6n\x1b[1mgrüß\x1b[6m\n/ # \x1b[6n");
  const splits = [...output.keys()].map((at) => [output.subarray(0, at), output.subarray(at)]);
  for (const chunks of [...splits, [...output].map((byte) => Buffer.of(byte))])
    assert.equal(await text(Readable.from(chunks).pipe(withoutCursorQueries())), "/ # \x1b[1mgrüß\x1b[6m\n/ # ");
});
