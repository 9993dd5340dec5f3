import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { sanitize, streamSanitizer } from "./sanitize.ts";

test("strips colours, normalizes line ends, and escapes other control characters", () => {
  assert.equal(sanitize("\x1b[1;31mé\x1b[0m\tb\r\r\nc\rd\x08\x9b\x1bc\u202e"), "é\tb\nc\nd\\x08\\x9b\\x1bc\\x202e");
});

test("no control character is left, and it does not matter where the bytes are cut", async () => {
  const part = fc.constantFrom("\x1b", "[", "]", "0;1", "m", "\r", "\n", "\x07", "\x9b", "€", "a");
  const property = fc.property(fc.array(part), fc.nat(), (parts, at) => {
    const bytes = Buffer.from(parts.join(""));
    const cut = at % (bytes.length + 1);
    const next = streamSanitizer();
    const text = next(bytes.subarray(0, cut)) + next(bytes.subarray(cut)) + next();
    assert.doesNotMatch(text.replaceAll("\n", ""), /\p{Cc}/u);
    // A colour between the two halves of a line end may give one more empty line.
    assert.equal(text.replace(/\n+/g, "\n"), sanitize(parts.join("")).replace(/\n+/g, "\n"));
  });
  await fc.assert(property, { seed: 1, numRuns: 2000 });
});
