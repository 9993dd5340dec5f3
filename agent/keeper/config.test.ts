import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig, questionLimitMs } from "./config.ts";

const given = {
  device: "/dev/watchdog0",
  timeoutSeconds: 10,
  proofMaxAgeMilliseconds: 2000,
  corosyncTimeoutMilliseconds: 1500,
};
const parse = (change: object) => parseConfig(JSON.stringify({ ...given, ...change }));

test("optional settings have defaults", () => {
  assert.deepEqual(parse({}), {
    ...given,
    tokenMilliseconds: 3000,
    settleMilliseconds: 5000,
    descriptorStore: "Required",
    sysfs: "/sys/class/watchdog",
  });
});

test("rejects an invalid configuration, or one that would reset a healthy host, and names the field", () => {
  for (const [change, message] of [
    [{ device: "watchdog0" }, /device must be an absolute path/],
    [{ timeoutSeconds: 2 }, /timeoutSeconds must be a whole number from 3/],
    [{ timeoutSeconds: "10" }, /timeoutSeconds/],
    [{ timeoutSeconds: 9.5 }, /timeoutSeconds/],
    [{ proofMaxAgeMilliseconds: 9001 }, /timeoutSeconds is too short.*10001 ms/],
    [{ corosyncTimeoutMilliseconds: 3001 }, /corosyncTimeoutMilliseconds must not be more/],
    [{ timeoutSecond: 3 }, /unknown field timeoutSecond/],
    [{ descriptorStore: "no" }, /descriptorStore must be/],
  ] as const) {
    assert.throws(() => parse(change), { message }, JSON.stringify(change));
  }
  assert.throws(() => parseConfig("[]"));
  assert.throws(() => parseConfig(""));
});

test("a query may outlast a proof, but two queries and their pause must fit in the token timeout", () => {
  assert.equal(questionLimitMs(1000, 3650), 1725);
  assert.ok(2 * questionLimitMs(1000, 3650) + 50 < 3650);
  assert.equal(questionLimitMs(1000, 1000), 1000);
});
