import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { fingerprintOf, makeRecipient, openKey } from "../../../lib/corosync/key/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { AUTHKEY_PATH } from "../corosync/index.ts";
import { KeyReport } from "./key-report.ts";

test("the key is reported by its fingerprint, and encrypted for a recipient that has lost it", async () => {
  using host = new FakeHost();
  let recipient: string | undefined;
  const log = pino({ level: "silent" });
  const report = new KeyReport({ host, log, namespace: "lab" }, { recipient: () => recipient, revision: () => 3 });
  assert.deepEqual(await report.observe(), {});

  const key = Buffer.alloc(256, 7);
  await host.writeFileAtomic(AUTHKEY_PATH, key, { mode: 0o400 });
  const news = { keyFingerprint: fingerprintOf(key), keyRevision: 3 };
  assert.deepEqual(await report.observe(), news);

  const controllers = makeRecipient();
  recipient = controllers.publicKey;
  const { sealedKey = "", ...rest } = await report.observe();
  assert.deepEqual(rest, news);
  assert.deepEqual(await openKey(sealedKey, "lab", controllers), key);
  assert.equal((await report.observe()).sealedKey, sealedKey, "the status stays the same");

  const next = makeRecipient();
  recipient = next.publicKey;
  assert.deepEqual(await openKey((await report.observe()).sealedKey ?? "", "lab", next), key);
  recipient = "no public key";
  assert.deepEqual(await report.observe(), news);
});
