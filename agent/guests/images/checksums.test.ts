import assert from "node:assert/strict";
import { test } from "node:test";
import { digestIn } from "./checksums.ts";

const [OWN, OTHER, LONG] = ["a".repeat(64), "b".repeat(64), "c".repeat(128)];
const URL = "https://images.example/13/disk%2Bv1.qcow2?signature=x/y";

test("a checksum file is read as distributions publish it and as editors save it", () => {
  for (const [text, digest] of [
    [`${OTHER}  disk+v1.qcow2.xz\n${OWN}  disk+v1.qcow2\n`, `sha256:${OWN}`],
    [`${OWN} *./13/disk+v1.qcow2`, `sha256:${OWN}`],
    [
      `-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n# 5 bytes\nSHA256 (disk+v1.qcow2) = ${OWN}\n`,
      `sha256:${OWN}`,
    ],
    [`SHA256 (disk+v1.qcow2) = ${OWN}\nSHA512 (disk+v1.qcow2) = ${LONG}\n`, `sha512:${LONG}`],
    [`${LONG}\n`, `sha512:${LONG}`],
    [`${OWN.toUpperCase()}  disk+v1.qcow2\n`, `sha256:${OWN}`],
  ] as const) {
    const saved = `\ufeff${text.replaceAll("\n", " \t\r\n")}`;
    const utf16 = Buffer.from(saved, "utf16le");
    for (const file of [Buffer.from(text), Buffer.from(saved), utf16, Buffer.from(utf16).swap16()])
      assert.equal(digestIn(file, URL), digest, text);
  }
});

test("no digest is guessed", () => {
  for (const text of [
    "",
    `${OWN}  another.qcow2`,
    `${"d".repeat(32)}  disk+v1.qcow2`,
    `${OWN}\n${OTHER}`,
    `${OWN}  amd64/disk+v1.qcow2\n${OTHER}  arm64/disk+v1.qcow2`,
  ])
    assert.throws(() => digestIn(Buffer.from(text), URL), { reason: "ChecksumNotFound", message: /"disk\+v1.qcow2"/ });
});
