import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { DEFAULT_LRM_PARAMETERS, initialLrmState, lrmStep } from "./lrm-step.ts";
import { isReplaced, observePeers, type PeerMembership, type Replacement } from "./replaced.ts";
import type { LrmGuestView, LrmState, LrmView } from "./types.ts";

const web: LrmGuestView = {
  state: "Started",
  node: "n1",
  command: { uid: "u1" },
  maxRestarts: 0,
  owner: "n1",
  running: true,
  canMoveLive: false,
};
const cutOff: LrmView = {
  node: "n1",
  quorate: false,
  storeReadable: true,
  lease: { holder: "self", epoch: 3, taken: false },
  watchdog: { armed: false, expiring: false },
  guests: { web },
  strays: [],
  work: {},
  disarmed: false,
  maintenance: false,
  replaced: true,
  reportedMode: "Lost",
  sameRound: false,
};
const serving: LrmState = { ...initialLrmState(), mode: "Lost", epoch: 3 };
const effectsOf = (view: Partial<LrmView>, state = serving, now = 0) =>
  lrmStep(state, { ...cutOff, ...view }, now, DEFAULT_LRM_PARAMETERS).effects.filter(({ type }) => type !== "setMode");

describe("an isolated host whose peers have quorum", () => {
  it("stops each guest once, and releases its Lease only when none is left", () => {
    const first = lrmStep(serving, cutOff, 0, DEFAULT_LRM_PARAMETERS);
    assert.deepEqual(first.effects, [{ type: "handOver", guest: "web", uid: "u1" }]);
    const ending = { web: { uid: "u1", action: "stop" } } as const;
    assert.deepEqual(effectsOf({ work: ending }, first.state, 1000), []);
    assert.deepEqual(effectsOf({}, first.state, 2000), [], "it has ended, and still seems to run");
    const ended = { web: { ...web, running: false } } as const;
    assert.deepEqual(effectsOf({ guests: ended, work: ending }, first.state, 3000), [], "something is still sent");
    assert.deepEqual(effectsOf({ guests: ended, strays: ["old"] }, first.state, 3000), []);
    assert.deepEqual(effectsOf({ guests: ended }, first.state, 3000), [{ type: "releaseLease", cause: "isolation" }]);
  });

  it("also stops them if its agent has restarted since it lost quorum", () => {
    assert.deepEqual(effectsOf({}, initialLrmState()), [{ type: "handOver", guest: "web", uid: "u1" }]);
    assert.deepEqual(effectsOf({ replaced: undefined }, initialLrmState()), []);
    const unsent = { guests: { web: { ...web, running: false } } };
    assert.deepEqual(effectsOf(unsent, initialLrmState()), [{ type: "handOver", guest: "web", uid: "u1" }]);
  });

  it("lets all run if one would have to wait, and ends no guest without HA", () => {
    const guests = { web, db: web, free: { ...web, withoutHa: "Always" } } as const;
    assert.deepEqual(effectsOf({ guests, wouldWait: ["web"] }), []);
    const ended = effectsOf({ guests, wouldWait: [] });
    assert.deepEqual(
      ended.map((effect) => effect.type === "handOver" && effect.guest),
      ["db", "web"],
    );
  });

  it("cancels a move that copies, fails or is overdue, and sends the last changes of its guest even if that has stopped", () => {
    const move = { uid: "u1", action: "move", mode: "restart", target: "n2" } as const;
    const step = (view: Partial<LrmView>, state: LrmState) =>
      lrmStep(state, { ...cutOff, ...view }, 0, DEFAULT_LRM_PARAMETERS);
    const isolated = step({ work: { web: move } }, serving).state;
    const guests = { web: { ...web, running: false } };
    assert.deepEqual(effectsOf({ guests, work: { web: move } }, isolated), [], "a final sync continues");
    const cancels = [{ type: "giveUpMove", guest: "web" }];
    assert.deepEqual(effectsOf({ guests, work: { web: { ...move, awaitsRetry: true } } }, isolated), cancels);
    const overdue = lrmStep(isolated, { ...cutOff, guests, work: { web: move } }, 60_000, DEFAULT_LRM_PARAMETERS);
    assert.deepEqual(overdue.effects, cancels);
    const { state, effects } = step({ work: { web: move } }, isolated);
    assert.deepEqual(effects, cancels);
    const failed = effectsOf({ guests, work: { web: { ...move, outcome: "Failed" } } }, state);
    assert.ok(!failed.some(({ type }) => type === "releaseLease"));
    assert.deepEqual(effectsOf({ guests }, state), [{ type: "handOver", guest: "web", uid: "u1" }]);
  });

  it("sends the last changes of a stopped guest whose move has failed", () => {
    const move = { uid: "u1", action: "move", mode: "restart", target: "n2" } as const;
    const guests = { web: { ...web, running: false } };
    const step = (work: LrmView["work"], state: LrmState, replaced = true) =>
      lrmStep(state, { ...cutOff, guests, work, replaced }, 0, DEFAULT_LRM_PARAMETERS);
    for (const replaced of [true, false]) {
      const failed = step({ web: { ...move, outcome: "Failed" } }, step({ web: move }, serving).state, replaced);
      assert.ok(!failed.effects.some(({ type }) => type === "releaseLease"));
      assert.deepEqual(step({}, failed.state).effects, [{ type: "handOver", guest: "web", uid: "u1" }]);
    }
  });

  it("is reset when a guest can't be ended", () => {
    const { state } = lrmStep(serving, cutOff, 0, DEFAULT_LRM_PARAMETERS);
    assert.deepEqual(
      effectsOf({}, state, 120_000).map(({ type }) => type),
      ["expireWatchdog"],
    );
  });

  it("keeps its guests running if no other node would start them, or if that is unknown", () => {
    const why: readonly Partial<LrmView>[] = [
      { replaced: false },
      { storeReadable: false },
      { disarmed: true },
      { lease: { holder: "none", epoch: 3 } },
      { guests: { web: { ...web, state: "Freeze" } } },
      { guests: { web, mail: { ...web, state: "Ignored" } } },
    ];
    for (const view of why) assert.deepEqual(effectsOf(view), [], JSON.stringify(view));
  });

  it("starts over when it has quorum again", () => {
    const { state } = lrmStep(serving, cutOff, 0, DEFAULT_LRM_PARAMETERS);
    const { isolation } = lrmStep(state, { ...cutOff, quorate: true }, 1000, DEFAULT_LRM_PARAMETERS).state;
    assert.equal(isolation, undefined);
  });
});

describe("whether others have quorum without this host", () => {
  const lacks = { node: "n2", membership: "without this host" } as const;
  /** @param words what is read each half second, without the beats, which change each time */
  const heard = (words: readonly (readonly Omit<PeerMembership, "beat">[])[], renews = true) =>
    words.reduce<Replacement | undefined>(
      (known, each, index) =>
        observePeers(
          known,
          each.map((word) => ({ ...word, beat: renews ? String(index) : "0" })),
          index * 500,
        ),
      undefined,
    ) as Replacement;

  it("is concluded from a live peer's sustained report, after corosync had time to recover", () => {
    assert.equal(isReplaced(heard(Array(9).fill([lacks])), true), true);
    assert.equal(isReplaced(heard(Array(8).fill([lacks])), true), false, "less than 4 s without quorum");
    assert.equal(isReplaced(heard(Array(9).fill([lacks])), false), false, "corosync may only be restarting");
    assert.equal(isReplaced(heard(Array(21).fill([lacks])), false), true);
    assert.equal(isReplaced(heard(Array(21).fill([lacks])), true, true), false, "a temporary link may reconnect it");
    assert.equal(isReplaced(heard(Array(45).fill([lacks])), true, true), true);
    assert.equal(isReplaced(heard([...Array(9).fill([]), [lacks]]), true), false, "it was not heard before");
  });

  it("is not concluded from the last report of a dead agent, without quorum, or while a peer has this host as a member", () => {
    assert.equal(isReplaced(heard(Array(30).fill([lacks]), false), true), false);
    assert.equal(isReplaced(heard(Array(30).fill([{ node: "n2" }])), true), false);
    const has = { node: "n3", membership: "with this host" } as const;
    assert.equal(isReplaced(heard(Array(30).fill([lacks, has])), true), false);
  });
});
