import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { WebSocket } from "ws";
import { until } from "../../lib/kube/testing/until.ts";
import { keepAlive } from "./heartbeat.ts";
import { connectByRelay, listenAtRelay, newInLog, readBytes, readMessage, sendMessage, sessionKey } from "./index.ts";
import { startRelay } from "./server.ts";

/** The options of both ends, with a relay that is reached directly. */
async function ends(t: TestContext) {
  const relay = await startRelay(0, "127.0.0.1");
  t.after(() => relay.close());
  const webSocket = async (_: unknown, path: string) => {
    const socket = new WebSocket(`ws://127.0.0.1:${relay.port}${path}`);
    await once(socket, "open");
    return socket;
  };
  const [agent, user] = [sessionKey(), sessionKey()];
  const common = { client: { webSocket }, relayNamespace: "", signal: t.signal };
  return {
    agent: { ...common, secret: agent.secretWith(user.publicKey) },
    user: { ...common, secret: user.secretWith(agent.publicKey) },
  };
}

test("bytes arrive whole at a reader that begins late, and a close reaches the other end", async (t) => {
  const { agent, user } = await ends(t);
  const { accepted } = await listenAtRelay(agent);
  const [near, far] = await Promise.all([connectByRelay(user), accepted]);
  const sent = randomBytes(8_000_000);
  sendMessage(near, { bytes: sent.length });
  near.write(sent);
  await until("the reader's buffer is full", () => far.readableLength >= far.readableHighWaterMark);
  assert.ok(sent.equals(await buffer(readBytes(far, await readMessage(far)))));
  near.destroy();
  await assert.rejects(readMessage(far), { reason: "ConnectionLost" });
  await until("it is not left half open", () => far.destroyed);
});

test("the token alone, which the relay knows, opens no tunnel", async (t) => {
  const { agent, user } = await ends(t);
  const { accepted } = await listenAtRelay(agent);
  await assert.rejects(connectByRelay({ ...user, secret: { ...user.secret, psk: randomBytes(32) } }), /handshake/);
  await assert.rejects(accepted, /handshake/);
});

test("an invalid key is refused", () => {
  for (const key of ["x", "A".repeat(43)]) assert.throws(() => sessionKey().secretWith(key), /no X25519 key/);
});

test("a silent peer is cut off, but not while this end does not read", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const socket = Object.assign(new EventEmitter(), { isPaused: true, ping: () => {}, terminate: t.mock.fn() });
  keepAlive(socket as unknown as WebSocket);
  t.mock.timers.tick(60_000);
  socket.isPaused = false;
  for (const sign of ["ping", "message", "ping"]) {
    t.mock.timers.tick(12_000);
    socket.emit(sign);
  }
  assert.equal(socket.terminate.mock.callCount(), 0);
  t.mock.timers.tick(15_000);
  assert.equal(socket.terminate.mock.callCount(), 1);
});

test("finds the new part of a log that grew, was truncated, or was replaced", () => {
  const before = Array.from({ length: 3000 }, (_, line) => `${line}\n`).join("");
  const added = (log: string) => String(newInLog(Buffer.from(before), Buffer.from(log)));
  assert.equal(added(before), "");
  assert.equal(added(`${before}more`), "more");
  assert.equal(added(`${before.slice(5000)}more`), "more");
  assert.equal(added("boots"), "boots");
});
