import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { Channel } from "./channels.ts";
import { Connection } from "./connection.ts";
import { SILENCE_MS } from "./messages.ts";

test("a request fails when its peer goes silent without closing the connection, as after a power loss", async (t) => {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect(server.address().port, "127.0.0.1");
  const [peer] = await once(server, "connection");
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  const channel = new Channel(new Connection(socket, 1024));
  const asked = channel.ask({ op: "prepare" });
  await once(peer, "data");
  t.mock.timers.tick(SILENCE_MS);
  await assert.rejects(asked, { reason: "ConnectionLost", message: /silent/ }).finally(() => {
    channel.close();
    peer.destroy();
  });
});
