import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { judge } from "./proof.ts";

describe("a proof", () => {
  const limits = { tokenMilliseconds: 3000, settleMilliseconds: 4000 };
  const at = (askedAtMs: number, ringId = "1.1", quorate = true) => ({
    askedAtMs,
    answeredAtMs: askedAtMs + 20,
    ringId,
    quorate,
  });
  /** Evaluates the answers in order, and returns which are proofs. */
  const proving = (...answers: ReturnType<typeof at>[]) => {
    let history: Parameters<typeof judge>[0];
    return answers.map((answer) => {
      const verdict = judge(history, answer, limits);
      history = verdict.history;
      return verdict.proves;
    });
  };

  test("is each quorate answer without a long silence before it", () => {
    assert.deepEqual(proving(at(0), at(500), at(3000), at(3500, "1.1", false), at(4000)), [
      true,
      true,
      true,
      false,
      true,
    ]);
  });

  test("is absent after a silence beyond the token time-out, until corosync has answered for the settle time", () => {
    assert.deepEqual(proving(at(0), at(2980)), [true, true], "exactly the token time-out");
    assert.deepEqual(proving(at(0), at(2981), at(5000), at(7000), at(7001)), [true, false, false, false, true]);
  });

  test("is not given by a query that waited for a suspended corosync: it settles from the answer on", () => {
    const slow = (askedAtMs: number, answeredAtMs: number) => ({ ...at(askedAtMs), answeredAtMs });
    const answers = [at(0), slow(500, 10_000), slow(10_050, 11_700), at(13_000), at(15_699), at(15_700)];
    assert.deepEqual(proving(...answers), [true, false, false, false, false, true]);
  });

  test("is not improved by late answers, which do not count as silence either", () => {
    const late = (askedAtMs: number) => ({ ...at(askedAtMs), answeredAtMs: askedAtMs + 1450 });
    assert.deepEqual(proving(at(0), late(500), late(2000), late(3500), at(5000)), [true, true, true, true, true]);
  });

  test("is given immediately by a new ring, which corosync joined after the silence", () => {
    assert.deepEqual(proving(at(0), at(8000), at(8500), at(9000, "1.5"), at(9500, "1.5")), [
      true,
      false,
      false,
      true,
      true,
    ]);
  });

  test("is absent when the new ring has no quorum, and then accepted as usual", () => {
    assert.deepEqual(proving(at(0), at(8000), at(8500, "3.5", false), at(9000, "3.5", false), at(9500, "1.9")), [
      true,
      false,
      false,
      false,
      true,
    ]);
  });

  test("settles again after each silence", () => {
    assert.deepEqual(proving(at(0), at(4000), at(6000), at(10_000), at(12_000), at(14_020)), [
      true,
      false,
      false,
      false,
      false,
      true,
    ]);
  });

  test("is absent at first when the earlier state is unknown", () => {
    const unknown = { askedAtMs: Number.NEGATIVE_INFINITY, ringId: undefined };
    assert.equal(judge(unknown, at(0), limits).proves, false);
  });
});
