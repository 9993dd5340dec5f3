import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../lib/testing/properties.ts";
import { withoutSecrets } from "./redact.ts";

test("reports a fence agent's last output without timestamps and advice", () => {
  const said =
    "2026-12-18 15:43:01,123 ERROR: Unable to connect/login to fencing device\n\n\n2026-12-18 15:43:01,124 ERROR: Please use '-h' for usage\n\n";
  assert.equal(withoutSecrets(said, ["geheim"]), "Unable to connect/login to fencing device");
});

test("omits lines that contain a secret in any encoding", () => {
  const secret = 'g"eh@im/1';
  const forms = [
    secret,
    JSON.stringify(secret),
    encodeURIComponent(secret),
    secret.toUpperCase(),
    `Basic ${btoa(`admin:${secret}`)}`,
    `Basic ${btoa(`root:${secret}`)}`,
    btoa(secret),
  ];
  for (const form of forms)
    assert.equal(withoutSecrets(`it failed\nran ipmitool -P ${form} -H x`, [secret]), "it failed", form);
});

test("never reveals a secret, for any text", async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: "grapheme-ascii", minLength: 1 }),
      fc.string(),
      fc.string(),
      (secret, before, after) => {
        const told = withoutSecrets(`${before}${secret}${after}`, [secret]);
        assert.ok(!told.includes(secret));
      },
    ),
  );
});
