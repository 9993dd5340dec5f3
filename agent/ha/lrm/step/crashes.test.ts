import assert from "node:assert/strict";
import { test } from "node:test";
import type { LrmGuestView, LrmState, LrmView } from "./index.ts";
import { DEFAULT_LRM_PARAMETERS, initialLrmState, lrmStep } from "./lrm-step.ts";

const UP = { running: true };
const CRASHED = { running: false, failure: "Panicked: its kernel panicked" };

/** Each call is a step, and returns what it does to the guest and its warnings. */
function agent(): (guest: Partial<LrmGuestView>, view?: Partial<LrmView>) => string {
  let state: LrmState = { ...initialLrmState({ web: { uid: "u1", outcome: "Ok" } }), mode: "Active", epoch: 3 };
  return (guest, change) => {
    const web: LrmGuestView = {
      state: "Started",
      node: "n1",
      owner: "n1",
      command: { uid: "u1" },
      maxRestarts: 1,
      running: false,
      canMoveLive: false,
      ...guest,
    };
    const view: LrmView = {
      node: "n1",
      quorate: true,
      storeReadable: true,
      lease: { holder: "self", epoch: 3 },
      watchdog: { armed: true, expiring: false },
      guests: { web },
      strays: [],
      work: {},
      disarmed: false,
      maintenance: false,
      sameRound: false,
      ...change,
    };
    const result = lrmStep(state, view, 0, DEFAULT_LRM_PARAMETERS);
    state = result.state;
    const warnings = result.events.filter(({ level }) => level === "warning").map(({ reason }) => reason);
    const done = result.effects.flatMap((effect) =>
      effect.type === "report" ? effect.outcome : effect.type === "start" || effect.type === "stop" ? effect.type : [],
    );
    return [...warnings, ...done].join(" ");
  };
}

test("a guest that crashes is restarted maxRestarts times, and then its start has failed", () => {
  const step = agent();
  step(UP);
  assert.equal(step(CRASHED), "GuestFailed StartRetry start");
  assert.equal(step(CRASHED), "start", "one crash counts once");
  step(CRASHED, { work: { web: { uid: "u1", action: "start", outcome: "Ok" } } });
  assert.equal(step(CRASHED), "GuestFailed Failed", "also a run that was never seen counts");
  assert.equal(step(CRASHED), "");
  assert.equal(step({ ...CRASHED, command: { uid: "u2" } }), "start");
});

test("a stable run resets the count, and an end without a failure is not counted", () => {
  const step = agent();
  for (let i = 0; i < 3; i += 1) {
    step({ ...UP, isStable: true });
    assert.equal(step(CRASHED), "GuestFailed StartRetry start");
    step(UP);
    assert.equal(step({ running: false }), "start");
  }
});

test("a service in a crash loop is stopped before it counts", () => {
  const step = agent();
  assert.equal(step({ ...CRASHED, running: true, maxRestarts: 0 }), "stop");
  assert.equal(step({ ...CRASHED, maxRestarts: 0 }), "GuestFailed Failed");
});

test("a guest that ends with its host has not crashed", () => {
  const step = agent();
  step(UP);
  assert.equal(step({ ...CRASHED, maxRestarts: 0 }, { shutdown: { kind: "reboot", policy: "freeze" } }), "");
});

test("a start that only has to wait gives no warning", () => {
  const refused = { uid: "u1", action: "start", outcome: "TryAgain" } as const;
  assert.equal(agent()({}, { work: { web: refused } }), "StartRefused");
  assert.equal(agent()({}, { work: { web: { ...refused, isRoutine: true } } }), "");
});
