import assert from "node:assert/strict";
import { Duplex, type PassThrough } from "node:stream";
import { test } from "node:test";
import { fc } from "../../lib/testing/properties.ts";
import { aliveFrame, endFrame, FrameReader, FrameType, header, messageFrame } from "./frames.ts";

/** A connection whose other end is `feed`. */
function connection(): { feed: (bytes: Uint8Array | null) => void; reader: FrameReader } {
  const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  return { feed: (bytes) => stream.push(bytes), reader: new FrameReader(stream as PassThrough, 1024 * 1024) };
}

test("frames round-trip, however the bytes are split", async () => {
  const payload = fc.uint8Array({ maxLength: 40 });
  const frames = fc.array(
    fc.oneof(
      payload,
      fc.jsonValue().map((value) => ({ value })),
    ),
    { maxLength: 12 },
  );
  await fc.assert(
    fc.property(
      frames,
      fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 20 }),
      async (sent, cuts) => {
        const bytes = Buffer.concat([
          ...sent.flatMap((frame) =>
            frame instanceof Uint8Array
              ? [aliveFrame, header(FrameType.Data, frame.length), frame]
              : [messageFrame(frame.value), aliveFrame],
          ),
          endFrame,
        ]);
        const { feed, reader } = connection();
        for (let at = 0, i = 0; at < bytes.length; i++) {
          const length = cuts[i % cuts.length] ?? 1;
          feed(bytes.subarray(at, at + length));
          at += length;
        }
        const data: Buffer[] = [];
        const messages: unknown[] = [];
        for (let frame = await reader.next(1000); frame.type !== "end"; frame = await reader.next(1000)) {
          if (frame.type === "data") data.push(Buffer.from(frame.bytes));
          else messages.push(frame.value);
        }
        assert.deepEqual(Buffer.concat(data), Buffer.concat(sent.filter((frame) => frame instanceof Uint8Array)));
        assert.equal(
          JSON.stringify(messages),
          JSON.stringify(sent.flatMap((frame) => (frame instanceof Uint8Array ? [] : [frame.value]))),
        );
      },
    ),
  );
});

test("a closed connection is never taken for the end of the stream", async () => {
  const whole = Buffer.concat([header(FrameType.Data, 3), Buffer.from("abc"), endFrame]);
  for (let length = 0; length < whole.length; length++) {
    const { feed, reader } = connection();
    feed(whole.subarray(0, length));
    feed(null);
    await assert.rejects(
      async () => {
        for (;;) assert.notEqual((await reader.next(1000)).type, "end");
      },
      { reason: "ConnectionLost" },
      `closed after ${length} bytes`,
    );
  }
});

test("silence times out, and a keepalive prevents that", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { feed, reader } = connection();
  const next = reader.next(200);
  const onEnd = t.mock.fn();
  next.then(onEnd, onEnd);
  for (let i = 0; i < 4; i++) {
    feed(aliveFrame);
    // The stream takes one turn of the event loop to deliver the frame, and the reader another to wake up.
    for (const _ of [1, 2, 3]) await new Promise(setImmediate);
    t.mock.timers.tick(199);
  }
  await new Promise(setImmediate);
  assert.equal(onEnd.mock.callCount(), 0, "still waiting while there was life");
  t.mock.timers.tick(1);
  await assert.rejects(next, { reason: "ConnectionLost", message: /silent for 200 ms/ });
});

test("rejects oversized messages and unknown frame types", async () => {
  for (const bytes of [
    header(FrameType.Message, 2 ** 31),
    header(FrameType.Compressed, 2 ** 20 + 1),
    header(9, 0),
    header(FrameType.End, 1),
    header(FrameType.Alive, 1),
  ]) {
    const { feed, reader } = connection();
    feed(bytes);
    await assert.rejects(reader.next(1000), { reason: "ProtocolError" });
  }
});
