import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/clock.ts";
import { processLog } from "../../../lib/log.ts";
import { CommandError } from "../../host/index.ts";
import { type FakeAnswer, FakeHost } from "../../host/testing/fake-host.ts";
import { readQuorum } from "./quorum.ts";
import { type QuorumReport, QuorumWatch } from "./quorum-watch.ts";
import { NOT_QUORATE, QUORATE } from "./testing/recorded.ts";

/** Runs a watch over these answers, one a question, and gives the reports it called back with. */
async function watch(
  answers: FakeAnswer[],
  ageMs = 0,
): Promise<{ reports: QuorumReport[]; last: QuorumReport | undefined }> {
  using host = new FakeHost().on(["corosync-quorumtool"], () => answers.shift() ?? assert.fail("asked too often"));
  const reports: QuorumReport[] = [];
  let now = 0;
  const done = Promise.withResolvers<void>();
  const clock: Clock = {
    elapsedMs: () => now,
    wallMs: () => now,
    sleep: async (ms, signal) => {
      now += ms;
      if (answers.length > 0) return;
      done.resolve();
      await new Promise((_, reject) => signal?.addEventListener("abort", reject));
    },
  };
  const log = processLog("test");
  log.level = "silent";
  const quorumWatch = new QuorumWatch({
    ask: async (options) => ({ quorum: await readQuorum(host, options), ageMs }),
    clock,
    log,
    intervalMs: 500,
    onChange: (report) => reports.push(report),
  });
  quorumWatch.start();
  await done.promise;
  await quorumWatch.stop();
  return { reports, last: quorumWatch.last };
}

const frozen = new CommandError("CommandTimeout", "no answer", { stdout: "", stderr: "" });
const cut: FakeAnswer = { exitCode: 2, stdout: NOT_QUORATE };

test("calls back only with the first answer and with each change", async () => {
  const { reports } = await watch([QUORATE, QUORATE, cut, cut, frozen, frozen, QUORATE]);
  assert.deepEqual(
    reports.map(({ quorum, askedAtMs }) => [askedAtMs, quorum.state, quorum.state === "Running" && quorum.quorate]),
    [
      [0, "Running", true],
      [1000, "Running", false],
      [2000, "Unresponsive", false],
      [3000, "Running", true],
    ],
  );
});

test("a new ring with the same members is a change", async () => {
  const { reports } = await watch([QUORATE, QUORATE.replace("1.9", "1.d")]);
  assert.equal(reports.length, 2);
});

test("updates the query time of the last answer even without a change", async () => {
  const { reports, last } = await watch([QUORATE, QUORATE, QUORATE]);
  assert.equal(reports.length, 1);
  assert.equal(last?.askedAtMs, 1000);
});

test("treats an unparsable answer as missing, and continues", async () => {
  const { reports, last } = await watch([QUORATE, "garbage", cut]);
  assert.equal(reports.length, 2);
  assert.equal(last?.askedAtMs, 1000);
});

test("dates a shared answer by its original query", async () => {
  const { last } = await watch([QUORATE, QUORATE], 700);
  assert.equal(last?.askedAtMs, -200);
});
