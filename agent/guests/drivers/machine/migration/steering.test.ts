import assert from "node:assert/strict";
import { test } from "node:test";
import { DIVERGES_MS, firstCourse, STALL_MS, updateConvergence } from "./steering.ts";

const MIB = 1024 * 1024;

/**
 * A link of this rate, and a guest that writes as fast as it may.
 * @returns the course at the end, and how long it took
 */
function play({ link, writes, backlog, memory = 0, heedsLimit = true }) {
  let now = { atMs: 0, sentBytes: 0, diskBytesLeft: backlog, memoryBytesLeft: memory };
  let course = firstCourse(now);
  while (course.failure === undefined && !course.disksAreClose) {
    const written = Math.min(writes, (heedsLimit && course.writeLimit) || Infinity) / 10;
    const sent = Math.min(link / 10, now.diskBytesLeft + written);
    now = {
      ...now,
      atMs: now.atMs + 100,
      sentBytes: now.sentBytes + sent,
      diskBytesLeft: now.diskBytesLeft + written - sent,
    };
    course = updateConvergence(course, now, 25);
  }
  return { ...course, ms: now.atMs };
}

test("a guest that the link keeps up with is not slowed down", () => {
  const { writeLimit, failure } = play({ link: 10 * MIB, writes: 5 * MIB, backlog: 200 * MIB });
  assert.deepEqual([writeLimit, failure], [0, undefined]);
});

test("a guest that outruns the link is limited to half its rate, and arrives", () => {
  const { writeLimit, failure } = play({ link: 10 * MIB, writes: 50 * MIB, backlog: 200 * MIB });
  assert.deepEqual([writeLimit, failure], [5 * MIB, undefined]);
});

test("a stalled link aborts the migration", () => {
  const { failure, ms } = play({ link: 0, writes: MIB, backlog: MIB });
  assert.deepEqual([failure, ms], ["Stalled", STALL_MS]);
});

test("a backlog that no limit reduces aborts the migration", () => {
  const { failure, ms } = play({ link: MIB, writes: 2 * MIB, backlog: MIB, heedsLimit: false });
  assert.deepEqual([failure, ms], ["NotConverging", DIVERGES_MS]);
});
