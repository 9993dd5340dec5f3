import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { decodeText, decodeUnicode } from "./text.ts";

const TEXT = "Grüße, 5 €\n";

test("a file gives the same text in UTF-8, with or without a mark, and in UTF-16 of both byte orders", () => {
  const utf16 = Buffer.from(`\ufeff${TEXT}`, "utf16le");
  for (const bytes of [Buffer.from(TEXT), Buffer.from(`\ufeff${TEXT}`), utf16, Buffer.from(utf16).swap16()])
    assert.deepEqual([decodeText(bytes), decodeUnicode(bytes)], [TEXT, TEXT]);
});

test("Windows-1252 is read, except where a guess could damage the data", () => {
  const bytes = Buffer.from(TEXT.replace("€", "\x80"), "latin1");
  assert.equal(decodeText(bytes), TEXT);
  assert.equal(decodeUnicode(bytes), undefined);
  assert.equal(decodeUnicode(gzipSync(TEXT)), undefined);
});
