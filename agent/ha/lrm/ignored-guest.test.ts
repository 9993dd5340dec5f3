import assert from "node:assert/strict";
import { it } from "node:test";
import { DEFAULT_LRM_PARAMETERS, initialLrmState, type LrmGuestView, type LrmView, lrmStep } from "./step/index.ts";

it("a host whose guests are ignored has its watchdog closed, as one whose guests are not under HA", () => {
  const web: LrmGuestView = {
    state: "Ignored",
    node: "n1",
    command: { uid: "u1" },
    maxRestarts: 1,
    owner: "n1",
    running: true,
    canMoveLive: false,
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
  };
  let state = { ...initialLrmState(), mode: "Active" as const, epoch: 3 } as ReturnType<typeof initialLrmState>;
  const said = new Set<string>();
  for (let now = 0; now <= 1_200_000; now += 10_000) {
    const result = lrmStep(state, view, now, DEFAULT_LRM_PARAMETERS);
    state = result.state;
    for (const { type } of result.effects) said.add(type);
  }
  assert.ok(said.has("disarmWatchdog"), "twenty minutes later");
});
