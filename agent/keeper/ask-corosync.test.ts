import assert from "node:assert/strict";
import { beforeEach, describe, mock, test } from "node:test";
import { CorosyncView, cmapReader } from "./ask-corosync.ts";
import { CorosyncError, LibraryMissing, type LinkTraffic, type QuorumState } from "./corosync-library/index.ts";

const TIMEOUT_MS = 1000;
const word = (ringId: string, quorate = true): QuorumState => ({
  nodeId: 1,
  ringId,
  quorate,
  members: [{ nodeId: 1, votes: 1 }],
  votes: { expected: 1, highestExpected: 1, total: 1, needed: 1 },
  flags: ["Quorate"],
});

/** A corosync that answers when the test says so, and timers that the test drives. */
class FrozenCorosync {
  nowMs = 10_000;
  asked: PromiseWithResolvers<QuorumState>[] = [];
  readonly view = new CorosyncView({
    library: {
      ask: () => {
        const question = Promise.withResolvers<QuorumState>();
        this.asked.push(question);
        return question.promise;
      },
      traffic: () => Promise.reject(new CorosyncError("not asked for")),
    },
    timeoutMs: TIMEOUT_MS,
    contactMaxAgeMs: undefined,
    nowMs: () => this.nowMs,
  });

  async passes(ms: number): Promise<void> {
    this.nowMs += ms;
    mock.timers.tick(ms);
    await settled();
  }
}

/** Lets all pending callbacks run. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
}

describe("querying corosync over one connection", () => {
  beforeEach((t) => {
    mock.timers.enable({ apis: ["setTimeout"] });
    if ("after" in t) t.after(() => mock.timers.reset());
  });

  test("dates an answer by the start of its query", async () => {
    const corosync = new FrozenCorosync();
    const answer = corosync.view.ask();
    await corosync.passes(200);
    corosync.asked[0]?.resolve(word("1.1"));
    assert.deepEqual(await answer, { askedAtMs: 10_000, answeredAtMs: 10_200, quorate: true, ringId: "1.1", votes: 1 });
    await corosync.passes(300);
    const { state, ageMs, quorum } = corosync.view.reply;
    assert.deepEqual([state, ageMs, quorum?.ringId], ["Running", 500, "1.1"]);
  });

  test("keeps one query pending while corosync is frozen, and does not reuse its late answer", async () => {
    const corosync = new FrozenCorosync();
    for (let round = 0; round < 3; round++) {
      const answer = corosync.view.ask();
      await corosync.passes(TIMEOUT_MS);
      assert.deepEqual(await answer, { silent: "corosync did not answer within 1000 ms" });
      assert.equal(corosync.view.reply.state, "Unresponsive");
    }
    assert.equal(corosync.asked.length, 1);
    const answer = corosync.view.ask();
    await corosync.passes(500);
    corosync.asked[0]?.resolve(word("from before the freeze"));
    await settled();
    assert.equal(corosync.asked.length, 2, "asked anew");
    corosync.asked[1]?.resolve(word("1.5", false));
    assert.deepEqual(await answer, {
      askedAtMs: 13_500,
      answeredAtMs: 13_500,
      quorate: false,
      ringId: "1.5",
      votes: 1,
    });
  });

  test("a pending query that fails when corosync dies does not block the next", async () => {
    const corosync = new FrozenCorosync();
    const frozen = corosync.view.ask();
    await corosync.passes(TIMEOUT_MS);
    await frozen;
    corosync.asked[0]?.reject(new CorosyncError("error 2"));
    await settled();
    const answer = corosync.view.ask();
    corosync.asked[1]?.resolve(word("1.9"));
    assert.ok("ringId" in (await answer));
  });

  test("distinguishes a stopped corosync, a missing library and a timeout", async () => {
    for (const [error, state] of [
      [new CorosyncError("no corosync to ask: quorum_model_initialize: error 2"), "Stopped"],
      [new LibraryMissing("libquorum.so.5"), "Unknown"],
    ] as const) {
      const corosync = new FrozenCorosync();
      const answer = corosync.view.ask();
      corosync.asked[0]?.reject(error);
      assert.match(JSON.stringify(await answer), /silent.*corosync gave no answer/);
      assert.equal(corosync.view.reply.state, state);
    }
  });

  test("returns a fresh answer if it is immediate, and otherwise the last one with its age", async () => {
    const corosync = new FrozenCorosync();
    const first = corosync.view.freshReply();
    corosync.asked[0]?.resolve(word("1.1"));
    assert.equal((await first).quorum?.ringId, "1.1");
    await corosync.passes(50);
    assert.equal((await corosync.view.freshReply()).ageMs, 50);
    assert.equal(corosync.asked.length, 1);
    await corosync.passes(400);
    const late = corosync.view.freshReply();
    await corosync.passes(100);
    const { ageMs, quorum } = await late;
    assert.deepEqual([ageMs, quorum?.ringId], [550, "1.1"]);
    assert.equal((await corosync.view.freshReply()).ageMs, 550);
    assert.equal(corosync.asked.length, 2, "one question at a time");
  });

  test("reports quorum without contact, also with unreadable counters, but not if corosync counts no ping replies", async () => {
    let traffic: () => LinkTraffic = () => assert.fail("they can't be read");
    let nowMs = 0;
    const members = [1, 2].map((nodeId) => ({ nodeId, votes: 1 }));
    const votes = { expected: 2, highestExpected: 2, total: 2, needed: 2 };
    const library = { ask: async () => ({ ...word("1.1"), members, votes }), traffic: async () => traffic() };
    const viewOf = () => new CorosyncView({ library, timeoutMs: 1000, contactMaxAgeMs: 3500, nowMs: () => nowMs });
    const view = viewOf();
    const isInTouch = async (asked = view) => {
      nowMs += 500;
      const answer = await asked.ask();
      return "silent" in answer ? answer.silent : answer.inTouch;
    };
    const counted = (answered: number) => () => ({ links: [{ nodeId: 2, link: 0, answered, heard: 1 }] });
    assert.equal(await isInTouch(), false);
    traffic = counted(1);
    assert.equal(await isInTouch(viewOf()), undefined);
    const exact = (answered: number) => () => ({ ...counted(answered)(), answeredWithinMs: 1000 });
    traffic = exact(1);
    assert.equal(await isInTouch(), false);
    traffic = exact(2);
    assert.equal(await isInTouch(), true);
    assert.deepEqual(view.reply.contact, { maxAgeMs: 3500, inTouch: true, silences: [[2, 500]] });
    traffic = counted(2);
    for (let round = 0; round < 8; round++) await isInTouch();
    assert.equal(await isInTouch(), false, "the rule stays, once it was there");
  });

  test("has no state before the first query", () => {
    assert.equal(new FrozenCorosync().view.reply.state, "Unknown");
  });

  test("a hanging read of the maps is awaited, not restarted", async () => {
    let begun = 0;
    const hanging = Promise.withResolvers<string>();
    const read = cmapReader(() => {
      begun += 1;
      return hanging.promise;
    }, 100);
    for (let round = 0; round < 3; round++) {
      const refused = assert.rejects(read(), /did not answer within 100 ms/);
      mock.timers.tick(100);
      await refused;
    }
    assert.equal(begun, 1);
    hanging.resolve("entries");
    assert.equal(await read(), "entries");
  });
});
