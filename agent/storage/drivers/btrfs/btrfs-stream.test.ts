import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { StreamCheck } from "./btrfs-stream.ts";

const [from, to] = [randomUUID(), randomUUID()];
const NAME = "quorate-100-2-20261121T000000Z";
const bytesOf = (uuid: string) => Buffer.from(uuid.replaceAll("-", ""), "hex");

function command(type: number, attributes: Record<number, string | Buffer> = {}): Buffer {
  const parts = Object.entries(attributes).flatMap(([of, value]) => [
    Buffer.from([Number(of), 0, value.length, 0]),
    Buffer.from(value),
  ]);
  const whole = Buffer.concat([Buffer.alloc(10), ...parts]);
  whole.writeUInt32LE(whole.length - 10);
  whole.writeUInt16LE(type, 4);
  return whole;
}

const begin = (change = {}) => command(2, { 1: bytesOf(to), 15: NAME, 20: bytesOf(from), ...change });
const clone = (uuid: string, path: string) => command(16, { 20: bytesOf(uuid), 22: path });

function check(pieceBytes: number, commands: readonly Buffer[]): string {
  const stream = Buffer.concat([Buffer.from("btrfs-stream\0\x01\0\0\0"), ...commands]);
  const checking = new StreamCheck({ vmid: 100, volume: "root" }, { from, to });
  // One buffer for all pieces, as in a transfer.
  const piece = Buffer.alloc(pieceBytes);
  for (let at = 0; at < stream.length; at += pieceBytes) checking.take(piece.subarray(0, stream.copy(piece, 0, at)));
  return checking.name;
}

test("a stream may only change the files of its own snapshot, however it is cut into pieces", () => {
  const write = command(15, { 15: "disk.raw", 19: command(5) });
  const hostile = {
    "a device": [begin(), write, command(5)],
    "a symbolic link": [begin(), command(8)],
    "a second snapshot": [begin(), command(21), begin()],
    "a clone from another guest": [begin(), clone(randomUUID(), "disk.raw")],
    "a clone from a file of the host": [begin(), clone(from, "../../secret")],
    "another base": [begin({ 20: bytesOf(randomUUID()) })],
    "a name that is a path": [begin({ 15: `../${NAME}` })],
    "no beginning": [write],
  };
  for (const bytes of [1, 7, 10, 4096]) {
    assert.equal(check(bytes, [begin(), write, clone(from, "disk.raw"), clone(to, "disk.raw"), command(21)]), NAME);
    for (const [what, commands] of Object.entries(hostile))
      assert.throws(() => check(bytes, commands), { reason: "StreamRefused" }, what);
  }
});
