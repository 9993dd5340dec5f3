import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { test } from "node:test";
import { setImmediate as soon } from "node:timers/promises";
import { systemClock } from "../../../../lib/clock.ts";
import type { QuorateError } from "../../../../lib/errors.ts";
import type { Connection } from "../../../peer/index.ts";
import type { VolumeStream } from "../target.ts";
import { STALL_MS } from "./child.ts";
import { sendStream } from "./send.ts";

/** A receiver that is alive and says nothing. */
const connection = {
  keepAlive: () => () => undefined,
  sendData: async () => undefined,
  sendFrame: async () => undefined,
  send: async () => undefined,
  reader: { next: () => new Promise(() => undefined) },
} as unknown as Connection;

test("a producer that waits for a hung disk, which no kill ends, is a stalled storage", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  // A process of the child keeps the pipe open when the child is killed.
  let child: ChildProcess | undefined;
  const produce = () => {
    child = spawn("sh", ["-c", "printf begun; sleep 30 & echo $! >&2; wait"], { stdio: ["ignore", "pipe", "pipe"] });
    return child;
  };
  let left: number | undefined;
  const options = {
    job: "100-0",
    volume: { vmid: 100, volume: "root", storage: "tank" },
    step: { to: { id: "42", name: "now" } },
    produce,
    failure: (error: QuorateError) => error,
  };
  const begun = Promise.withResolvers<void>();
  const sent = sendStream(connection, { ...options, onBytes: () => begun.resolve() }, systemClock);
  const outcome = assert.rejects(sent, { reason: "StorageStalled", class: "environment" });
  child?.stderr?.once("data", (pid: string) => (left = Number(pid)));
  await begun.promise;
  for (let i = 0; i < 5; i++) await soon();
  t.mock.timers.tick(STALL_MS);
  await outcome;
  if (left !== undefined) process.kill(left);
});

test("a receiver that confirms a stream which it holds back is not waited for", { timeout: 120_000 }, async () => {
  const said = [{ upTo: 0 }, { ok: true, result: 0 }];
  const hostile = { ...connection, reader: { next: async () => ({ type: "message", value: said.shift() }) } };
  const stream = { produce: () => spawn("cat", ["/dev/zero"]) } as unknown as VolumeStream;
  await assert.rejects(sendStream(hostile as unknown as Connection, stream, systemClock), { reason: "ProtocolError" });
});
