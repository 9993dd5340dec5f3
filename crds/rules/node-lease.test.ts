import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc } from "../../lib/testing/properties.ts";
import {
  formatBeat,
  formatRunningGuests,
  type NodeMembership,
  nodeLeaseName,
  nodeOfLease,
  parseBeat,
  parseNodeMembership,
  parseRunningGuests,
} from "./node-lease.ts";

test("the node of a lease", () => {
  assert.equal(nodeOfLease(nodeLeaseName("n1")), "n1");
  assert.equal(nodeOfLease("quorate-controllers"), undefined);
});

describe("a report in an annotation", () => {
  test("is read", () => {
    const value: NodeMembership = { ringId: "1.4", quorate: true, members: [1, 2], nodeId: 1 };
    assert.deepEqual(parseNodeMembership(JSON.stringify(value)), value);
  });
  test("includes the QDevice's votes only if they are a valid number", () => {
    const value = { ringId: "1.4", quorate: true, members: [1], nodeId: 1 };
    assert.deepEqual(parseNodeMembership(JSON.stringify({ ...value, qdeviceVotes: 1 })), { ...value, qdeviceVotes: 1 });
    for (const qdeviceVotes of [0, -1, 1.5, "1", null, true])
      assert.deepEqual(parseNodeMembership(JSON.stringify({ ...value, qdeviceVotes })), value);
  });
  test("is ignored if malformed", async () => {
    for (const text of [
      undefined,
      "",
      "{",
      "null",
      "[]",
      '{"ringId":"1.4","quorate":"yes","members":[1],"nodeId":1}',
      '{"ringId":"1.4","quorate":true,"members":[0],"nodeId":1}',
      '{"ringId":"1.4","quorate":true,"members":{"length":1},"nodeId":1}',
    ]) {
      assert.equal(parseNodeMembership(text), undefined, text);
    }
    await fc.assert(
      fc.property(
        fc.json(),
        (text) => parseNodeMembership(text) === undefined || typeof parseNodeMembership(text)?.ringId === "string",
      ),
    );
  });
});

test("names of members belong to their ids one by one", () => {
  const value = { ringId: "1.4", quorate: true, members: [1, 2], nodeId: 1, ageMilliseconds: 12 };
  const named = { ...value, names: ["n1", "n2"] };
  assert.deepEqual(parseNodeMembership(JSON.stringify(named)), named);
  for (const names of [["n1"], "n1", [1, 2], null])
    assert.equal(parseNodeMembership(JSON.stringify({ ...value, names })), undefined);
});

test("the guests of a node are read as they were written, whatever they are named", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.string(), fc.string())), (entries) => {
      const guests = new Map([
        ...entries,
        ["constructor", "2026-11-30T00:00:00Z"] as const,
        ["__proto__", ""] as const,
      ]);
      const text = formatRunningGuests(guests);
      assert.deepEqual(new Map(parseRunningGuests(text)), guests);
      assert.equal(formatRunningGuests(new Map([...guests].reverse())), text);
    }),
  );
  for (const text of [undefined, "", "[]", "null", '{"web1":1}'])
    assert.equal(parseRunningGuests(text), undefined, text);
});

test("a beat is read as it was written", () => {
  assert.deepEqual(parseBeat(formatBeat({ bootId: "b-1", milliseconds: 1200.4 })), {
    bootId: "b-1",
    milliseconds: 1200,
  });
  for (const text of [undefined, "", "b1", "b1:", ":1", "b1:-1", "b1:1.5", "b 1:1"])
    assert.equal(parseBeat(text), undefined, text);
});

test("hostile annotations are refused at once, and harm nobody", () => {
  const report = { ringId: "1.4", quorate: true, members: [1], nodeId: 1 };
  for (const text of [
    "[".repeat(250_000),
    `${'{"a":'.repeat(50_000)}1${"}".repeat(50_000)}`,
    JSON.stringify({ ...report, members: Array.from({ length: 100_000 }, () => 1) }),
    JSON.stringify({ ["x".repeat(200_000)]: "" }),
    `{"web1":${"[".repeat(50_000)}${"]".repeat(50_000)}}`,
  ]) {
    assert.equal(parseNodeMembership(text), undefined);
    assert.equal(parseRunningGuests(text), undefined);
    assert.equal(parseBeat(text), undefined);
  }
  const hostile = JSON.stringify(report).replace("{", '{"__proto__":{"polluted":true},"constructor":1,');
  assert.deepEqual(parseNodeMembership(hostile), report);
  assert.equal(({} as { polluted?: boolean }).polluted, undefined);
});
