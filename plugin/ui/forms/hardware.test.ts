import assert from "node:assert/strict";
import { test } from "node:test";
import { cardsIntro, disksIntro } from "./hardware.ts";

test("the forms say which changes wait for the next start", () => {
  const [hot, cold, container] = [{ machine: { hotPlug: "Enabled" } }, { machine: {} }, { container: {} }];
  assert.match(disksIntro(hot), /attached once it is replicated/);
  for (const spec of [cold, container]) assert.match(disksIntro(spec), /new disk appears at the next start/);
  for (const spec of [hot, container]) assert.match(cardsIntro(spec), /added and removed at once/);
  assert.match(cardsIntro(cold), /added and removed at the next start/);
});
