import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RELEASE_ANNOTATIONS, spendReleases } from "./mirror-releases.ts";

for (const { key, spentKey } of RELEASE_ANNOTATIONS)
  describe(`spending ${key}`, () => {
    const spend = (value, spent) => spendReleases({ metadata: { annotations: { [key]: value, [spentKey]: spent } } });

    it("changes nothing without a value", () => assert.equal(spend(undefined, '["a"]'), undefined));

    it("lists each value once, also an empty one", () => {
      assert.deepEqual(spend("", '["a"]'), { [key]: null, [spentKey]: '["a",""]' });
      assert.equal(spend("a", '["a","b"]')[spentKey], '["a","b"]');
    });

    it("keeps the last 16 values", () => {
      const spent = spend("q", JSON.stringify([..."abcdefghijklmnop"]))[spentKey];
      assert.equal(JSON.parse(spent).join(""), "bcdefghijklmnopq");
    });

    it("replaces a damaged list", () => {
      for (const spent of [undefined, "", "[", "null", "[1]"]) assert.equal(spend("a", spent)[spentKey], '["a"]');
    });
  });
