import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Batches } from "./batches.ts";
import { SocketReader } from "./socket-reader.ts";

const MIB = 1024 * 1024;
const PATIENCE_MS = 600_000;

/** Reads `length` bytes. Each piece is copied late, so that one which is overwritten too early shows. */
async function read(length: number, next: () => Promise<Buffer | undefined>): Promise<Buffer> {
  const all = Buffer.alloc(length);
  for (let at = 0; at < length;) {
    const piece = await next();
    assert.ok(piece);
    await setImmediate();
    at += piece.copy(all, at);
  }
  return all;
}

test("a SocketReader delivers a partial batch, and the end after a full one", async () => {
  using child = spawn("cat");
  using reader = new SocketReader(child.stdout);
  for (const bytes of [randomBytes(2 * MIB + 7), randomBytes(MIB - 7)]) {
    child.stdin.write(bytes);
    assert.ok(bytes.equals(await read(bytes.length, () => reader.next())));
  }
  child.stdin.end();
  assert.equal(await reader.next(), undefined);
});

test("Batches keep buffered bytes first and sockets apart, and read without `data` events", async () => {
  const check = async (bytes: Buffer) => {
    using child = spawn("cat");
    child.stdin.end(bytes);
    await once(child.stdout, "readable");
    await setImmediate();
    const batches = new Batches(child.stdout);
    let events = 0;
    child.stdout.on("data", () => events++);
    assert.ok(bytes.equals(await read(bytes.length, () => batches.next(PATIENCE_MS, MIB))));
    assert.equal(await batches.next(PATIENCE_MS), undefined);
    assert.equal(events, 0, "Node's private fields for `onread` have changed");
  };
  await Promise.all([randomBytes(2 * MIB + 7), randomBytes(2 * MIB)].map(check));
});
