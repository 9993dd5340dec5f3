import assert from "node:assert/strict";
import { createPrivateKey } from "node:crypto";
import { test } from "node:test";
import { open, seal } from "./hpke.ts";
import { makeRecipient, openKey } from "./index.ts";
import stored from "./testdata/sealed-key.json" with { type: "json" };

const context = { info: "a purpose", aad: "lab" };

test("decrypts test vector A.2.1 of RFC 9180", async () => {
  const hex = (text: string) => Buffer.from(text, "hex");
  const publicKey = hex("4310ee97d88cc1f088a5576c77ab0cf5c3ac797f3d95139c6c84b5429c59662a");
  const d = hex("8057991eef8f1f1af18f4a9491d16a1ce333f695d4db8e38da75975c4478e0fb").toString("base64url");
  const jwk = { kty: "OKP", crv: "X25519", x: publicKey.toString("base64url"), d };
  const recipient = {
    publicKey: publicKey.toString("base64"),
    privateKey: createPrivateKey({ key: jwk, format: "jwk" }),
  };
  const enc = "1afa08d3dec047a643885163f1180476fa7ddb54c6a8029ea33f95796bf2ac4a";
  const text = "1c5250d8034ec2b784ba2cfd69dbdb8af406cfe3ff938e131f0def8c8b60b4db21993c62ce81883d2dd1b51a28";
  const opened = await open(hex(enc + text).toString("base64"), recipient, {
    info: "Ode on a Grecian Urn",
    aad: "Count-0",
  });
  assert.equal(opened?.toString(), "Beauty is truth, truth beauty");
});

test("decryption needs the recipient's key, the same purpose and an unchanged message", async () => {
  const recipient = makeRecipient();
  const text = Buffer.alloc(256, 7);
  const sealed = await seal(text, recipient.publicKey, context);
  assert.deepEqual(await open(sealed, recipient, context), text);
  assert.equal(await open(sealed, makeRecipient(), context), undefined);
  assert.equal(await open(sealed, recipient, { ...context, aad: "other" }), undefined);
  assert.equal(await open(sealed, recipient, { ...context, info: "other" }), undefined);
  const changed = Buffer.from(sealed, "base64");
  changed[40] = (changed[40] ?? 0) ^ 1;
  assert.equal(await open(changed.toString("base64"), recipient, context), undefined);
  for (const nonsense of ["", "AAAA", "not base64 at all"])
    assert.equal(await open(nonsense, recipient, context), undefined);
  await assert.rejects(seal(text, "AAAA", context));
});

test("encrypting the same text twice gives different results", async () => {
  const { publicKey } = makeRecipient();
  assert.notEqual(
    await seal(Buffer.from("key"), publicKey, context),
    await seal(Buffer.from("key"), publicKey, context),
  );
});

test("a key that an agent of the second preview sealed is opened", async () => {
  const { publicKey, d, sealed } = stored;
  const x = Buffer.from(publicKey, "base64").toString("base64url");
  const privateKey = createPrivateKey({ key: { kty: "OKP", crv: "X25519", x, d }, format: "jwk" });
  const key = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
  assert.deepEqual(await openKey(sealed, "lab", { publicKey, privateKey }), key);
});
